#pragma once

#include "cli/commands/session.h"

namespace penumbra::cli {

/// `penumbra rollout list`, `show`, `pause`, `resume` and `cancel`.
Exit run_rollout_verb(Session& session);

}  // namespace penumbra::cli
