#pragma once

#include "proxy/plan/plan.h"

namespace penumbra::proxy {

/// A conditional write gets its timestamp from Paxos. These statements read its cells from the primary and write them
/// to the shadow at that timestamp. The statement must only set single-cell regular columns of one row.
/// If it writes a list, only the timestamp is read, because no resync gives equal elements another one. Otherwise the
/// result is null.
ReadBackPtr read_back_of(const cql::Statement& statement, const cql::Table& table, const PlanPart& part,
                         const ValueFinder& finder);

}  // namespace penumbra::proxy
