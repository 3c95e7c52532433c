#pragma once

#include <functional>
#include <iosfwd>

#include "cli/args/command_line.h"
#include "cli/commands/ask.h"

namespace penumbra::cli {

/// Runs a command about one migration without asking the user, and writes its output to the stream.
using RunOne = std::function<Exit(Command, std::ostream&)>;

/// `reverse`, `cancel` or `complete` of all migrations that `command.names` select. A migration that is already there
/// is skipped. A refusal does not stop the others.
Exit change_many(const Command& command, const Ask& ask, const RunOne& run_one, const Surroundings& around,
                 std::ostream& out, std::ostream& err);

}  // namespace penumbra::cli
