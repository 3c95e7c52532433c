#pragma once

#include "control/repair_undo.h"
#include "http/message.h"

namespace penumbra::admin {

Task<Result<http::Response>> list_undo(control::RepairUndo* undo, http::Request request);
Task<Result<http::Response>> change_undo(control::RepairUndo* undo, control::RepairUndo::Action action,
                                         http::Request request);

}  // namespace penumbra::admin
