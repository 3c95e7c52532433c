#pragma once

#include "cli/commands/session.h"

namespace penumbra::cli {

/// Runs `penumbra failover`, without a prompt. The exit status is 1 if the survivor lacks a selected migration.
Exit run_failover(Session& session);

}  // namespace penumbra::cli
