#pragma once

#include <span>

#include "cli/args/command_line.h"

namespace penumbra::cli {

/// A verb as people read of it: `--help`, the overview, completion and the man page come from here.
struct VerbHelp {
    Verb verb;
    const char* words;  ///< as typed
    const char* arguments;
    const char* summary;
    const char* more;  ///< what to know before using it, and examples
};

std::span<const VerbHelp> verb_helps();

}  // namespace penumbra::cli
