#pragma once

#include <memory>

#include "cli/environment/rehearsed_tenant.h"

namespace penumbra::app {

/// Speaks CQL on a thread of its own, as an application's driver does.
std::unique_ptr<cli::RehearsedTenant> make_rehearsed_tenant(cli::RehearsalPlace place);

}  // namespace penumbra::app
