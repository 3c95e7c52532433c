#pragma once

#include <iosfwd>

#include "cli/args/command_line.h"
#include "cli/commands/ask.h"

namespace penumbra::cli {

/// `penumbra roles diff` and `penumbra roles copy`.
Exit run_roles(const Command& command, const Ask& ask, std::ostream& out);

}  // namespace penumbra::cli
