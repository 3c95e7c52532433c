#pragma once

#include "proxy/client/client_identity.h"
#include "proxy/plan/plan.h"
#include "proxy/stats/tenant_traffic.h"
#include "proxy/stats/usage.h"

namespace penumbra::proxy {

/// Records the password of a client that has logged in. The gates can then try it for a user whose statements are known
/// from before a restart.
void report_login(Usage& usage, const ClientIdentity& client, SteadyTime now);

/// Records one part of a statement that a cluster has executed for `client`. `statement` is the whole parsed text.
/// Without a `client` it records only the shape. `schema` may be null.
void report_usage(Usage& usage, const ClientIdentity* client, const cql::Statement& statement, const PlanPart& part,
                  const cql::Schema* schema, SteadyTime now);

/// Records for the plan's tables that the shadow has refused a request which the primary executed. `incident` has the
/// kind, the side, the statement, the time, and the server's message as its detail. A refusal that follows from the
/// shadow's schema or disk space is left out: it passes, and other gates report it while it lasts.
void report_refusal(Usage& usage, const Plan& plan, Incident incident);

/// Counts `requests` for the tenant in the part's partition key, if it names one.
void report_tenant(TenantTraffic& traffic, const routing::Router& router, const PlanPart& part,
                   const cql::ValuesView& values, std::uint32_t requests, SteadyTime now);

}  // namespace penumbra::proxy
