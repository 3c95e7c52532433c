#pragma once

#include "control/coordinator.h"
#include "control/roles/role_copy.h"
#include "http/message.h"

namespace penumbra::admin {

/// Serves /v1/roles/diff and /v1/roles/copy.
Task<Result<http::Response>> handle_roles(control::Coordinator* coordinator, const control::RoleCopy* roles,
                                          http::Request request);

}  // namespace penumbra::admin
