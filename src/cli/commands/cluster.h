#pragma once

#include "cli/commands/session.h"

namespace penumbra::cli {

/// Runs `penumbra cluster adopt` or `retire`. On a terminal it shows the dry run and asks for confirmation.
Exit run_cluster(Session& session);

}  // namespace penumbra::cli
