#pragma once

#include <iosfwd>

#include "cli/args/command_line.h"
#include "cli/commands/ask.h"

namespace penumbra::cli {

/// Runs `penumbra at-risk list`, page by page, or `drop`.
Exit run_at_risk(const Command& command, const Ask& ask, std::ostream& out);

}  // namespace penumbra::cli
