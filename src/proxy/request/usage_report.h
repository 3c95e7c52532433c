#pragma once

#include "proxy/client/client_identity.h"
#include "proxy/plan/plan.h"
#include "proxy/stats/usage.h"

namespace penumbra::proxy {

/// Records one part of a statement that a cluster has executed for `client`. `statement` is the whole parsed text.
/// `schema` may be null.
void report_usage(Usage& usage, const ClientIdentity& client, const cql::Statement& statement, const PlanPart& part,
                  const cql::Schema* schema, SteadyTime now);

}  // namespace penumbra::proxy
