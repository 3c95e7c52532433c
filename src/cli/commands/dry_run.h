#pragma once

#include <iosfwd>

#include "cli/args/command_line.h"
#include "cli/commands/ask.h"

namespace penumbra::cli {

/// Whether the verb's own request has no dry run, so that preview() stands in for it.
bool needs_preview(Verb verb);

/// Says what the command would do. It sends only GET requests. Exit::refused: the command would be refused.
Exit preview(const Command& command, const Ask& ask, std::ostream& out);

}  // namespace penumbra::cli
