#pragma once

#include <functional>
#include <iosfwd>
#include <variant>

#include "cli/args/command_line.h"
#include "cli/client/admin_client.h"

namespace penumbra::cli {

/// Sends a request. An Exit means that it failed and that the user was told.
using Ask = std::function<std::variant<Reply, Exit>(const Request&)>;

/// Runs `penumbra undo list`, `export`, `restore` or `drop`, page by page.
Exit run_undo(const Command& command, const Ask& ask, std::ostream& out);

}  // namespace penumbra::cli
