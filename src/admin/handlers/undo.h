#pragma once

#include "control/repair_undo.h"
#include "http/message.h"

namespace penumbra::admin {

/// Serves /v1/migrations/{migration}/undo and the routes below it.
Task<Result<http::Response>> handle_undo(control::RepairUndo* undo, http::Request request);

}  // namespace penumbra::admin
