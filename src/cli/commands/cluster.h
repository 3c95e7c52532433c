#pragma once

#include <iosfwd>

#include "cli/args/command_line.h"
#include "cli/commands/ask.h"

namespace penumbra::cli {

/// Runs `penumbra cluster adopt` or `retire`. On a terminal it shows the dry run and asks for confirmation.
Exit run_cluster(const Command& command, const Ask& ask, const Surroundings& around, std::ostream& out,
                 std::ostream& err);

}  // namespace penumbra::cli
