#pragma once

#include "cli/commands/session.h"

namespace penumbra::cli {

/// `penumbra roles diff` and `penumbra roles copy`.
Exit run_roles(Session& session);

}  // namespace penumbra::cli
