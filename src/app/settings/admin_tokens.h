#pragma once

#include "admin/routes/access.h"
#include "app/settings/settings.h"
#include "base/result.h"
#include "runtime/endpoint.h"

namespace penumbra::app {

/// Who may use the admin API. Reads the file of --admin-tokens:
///
///     alice: {role: operator, token: "a long secret"}
///     prometheus: {role: viewer, common-name: prometheus.monitoring}      # of its client certificate
///
/// Errors name the file and the line. Without the file all who reach the address may do everything, and an address
/// beyond loopback is an error. Blocks on the file; any thread.
Result<admin::Access> admin_access(const Settings& settings);

bool is_loopback(const Endpoint& at);

}  // namespace penumbra::app
