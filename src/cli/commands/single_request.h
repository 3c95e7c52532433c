#pragma once

#include "cli/commands/session.h"

namespace penumbra::cli {

/// Runs a verb that is one request and its answer.
Exit run_single_request(Session& session);
/// `penumbra migration delete`.
Exit run_delete(Session& session);

}  // namespace penumbra::cli
