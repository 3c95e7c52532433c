#pragma once

#include "cli/commands/session.h"

namespace penumbra::cli {

/// Runs `penumbra undo list`, `export`, `restore` or `drop`, page by page.
Exit run_undo(Session& session);

}  // namespace penumbra::cli
