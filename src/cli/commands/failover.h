#pragma once

#include <iosfwd>

#include "cli/args/command_line.h"
#include "cli/commands/ask.h"

namespace penumbra::cli {

/// Runs `penumbra failover`, without a prompt. The exit status is 1 if the survivor lacks a selected migration.
Exit run_failover(const Command& command, const Ask& ask, const Terminal& terminal, std::ostream& out);

}  // namespace penumbra::cli
