#pragma once

#include "proxy/plan/plan.h"
#include "sync/guard/acceptance.h"

namespace penumbra::proxy {

/// Plans the UPDATE that adds the same set and map elements as a conditional statement, with the same TTL. Null if the
/// statement adds none. A resync cannot carry that TTL from a server that hides it, so this UPDATE is replayed first.
CollectionEffectPtr collection_effect(const cql::Statement& statement, const cql::Table& table, const PlanPart& part,
                                      const ValueFinder& finder);

/// Appends the journal record of PlanPart::collection_effect. Returns false if the request lacks a value.
bool append_collection_effect(sync::Acceptance accepted, const PlanPart& part, const cql::ValuesView& values,
                              std::int64_t timestamp, Bytes& out);

/// Whether the statement writes a non-frozen collection or UDT with an explicit TTL.
bool writes_collection_with_ttl(const cql::Statement& statement, const cql::Table& table);

}  // namespace penumbra::proxy
