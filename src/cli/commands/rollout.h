#pragma once

#include <iosfwd>

#include "cli/args/command_line.h"
#include "cli/commands/ask.h"

namespace penumbra::cli {

/// `penumbra rollout list`, `show`, `pause`, `resume` and `cancel`.
Exit run_rollout_verb(const Command& command, const Ask& ask, std::ostream& out);

}  // namespace penumbra::cli
