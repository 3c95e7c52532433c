#pragma once

#include <string>

#include "cluster/rights.h"
#include "cql/schema/schema.h"

namespace penumbra::control {

/// The statements that Penumbra's user still needs on a cluster to read and to copy roles, as advice: only a source
/// with passwords requires them. Empty if it has all rights. Pure.
std::string role_grant_advice(const cluster::OwnRights& own, const cql::Schema& there);

}  // namespace penumbra::control
