#include "sim/cluster/server/prepared_statements.h"

#include <algorithm>

namespace penumbra::sim {

namespace {

/// Cassandra keeps the statements of a table when only an option such as its comment changes.
bool evicts(const Table& before, const TablePtr& after) {
    return !after || after->id != before.id || after->columns != before.columns || after->indexes != before.indexes ||
           after->dropped != before.dropped || after->default_ttl != before.default_ttl ||
           after->gc_grace_seconds != before.gc_grace_seconds;
}

}  // namespace

cql::Md5 PreparedStatements::add(const PlanPtr& plan) {
    const bool is_qualified =
        std::ranges::all_of(plan->statement->parts(), [](const auto& part) { return part.table.qualified(); });
    const auto id = cql::md5({is_qualified ? std::string_view() : plan->keyspace, plan->statement.text()});
    plans_[id] = plan;
    return id;
}

PlanPtr PreparedStatements::find(BytesView id) {
    cql::Md5 key;
    if (id.size() != key.size()) return nullptr;
    std::ranges::copy(id, key.begin());
    const auto found = plans_.find(key);
    if (found == plans_.end()) return nullptr;
    auto& plan = found->second;
    const auto& catalog = cluster_.catalog;
    if (plan->is_current(catalog)) return plan;
    if (std::ranges::any_of(plan->tables,
                            [&](const auto& one) { return evicts(*one, catalog.table(one->keyspace, one->name)); })) {
        plans_.erase(found);
        return nullptr;
    }
    auto renewed = cluster_.planner.plan(plan->statement.text(), plan->keyspace, catalog);
    if (renewed) return plan = std::move(renewed).value();
    plans_.erase(found);  // It names a renamed field. The client gets the error when it prepares the statement again.
    return nullptr;
}

}  // namespace penumbra::sim
