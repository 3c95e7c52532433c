#pragma once

#include <iosfwd>

#include "cli/args/command_line.h"
#include "cli/commands/ask.h"

namespace penumbra::cli {

/// Runs `penumbra undo list`, `export`, `restore` or `drop`, page by page.
Exit run_undo(const Command& command, const Ask& ask, std::ostream& out);

}  // namespace penumbra::cli
