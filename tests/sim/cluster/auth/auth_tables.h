#pragma once

#include "sim/cluster/auth/roles.h"
#include "sim/cluster/cluster_options.h"
#include "sim/store/system/system_rows.h"

namespace penumbra::sim::auth {

/// Adds the rows of a table of system_auth.
void add_role_rows(SystemRows& rows, const Roles& roles);
/// Adds the rows of system_views.settings that name the authenticator and the authorizer.
void add_settings(SystemRows& rows, const ClusterOptions& options);

}  // namespace penumbra::sim::auth
