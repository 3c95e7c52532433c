#pragma once

#include "cli/commands/session.h"

namespace penumbra::cli {

/// Runs `penumbra at-risk list`, page by page, or `drop`.
Exit run_at_risk(Session& session);

}  // namespace penumbra::cli
