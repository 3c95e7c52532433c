#include "control/checks/contest_check.h"

#include "control/checks/others_rows.h"

namespace penumbra::control {

namespace {

/// Indexes and views do not count, because the source gets them after the table.
bool has_source_definition(const Schemas& schemas, const TableName& name) {
    const auto* source = table_on(routing::Side::source, schemas, name);
    const auto* target = table_on(routing::Side::target, schemas, name);
    return source && target && source->columns == target->columns && source->default_ttl == target->default_ttl;
}

}  // namespace

Task<bool> ContestCheck::poll() {
    constexpr Seconds kInterval{3};
    const auto contested = tables_.contested();
    std::erase_if(next_looks_, [&](const auto& one) { return !contested.contains(one.first); });
    std::erase_if(reported_, [&](const TableName& name) { return !contested.contains(name); });
    bool has_ended = false;
    for (const auto& name : contested) {
        const auto now = Shard::here().now();
        if (now < next_looks_[name] || !surroundings_.source.is_up() || !surroundings_.target.is_up()) continue;
        next_looks_[name] = now + kInterval;
        Result<bool> is_own = false;
        if (has_source_definition(surroundings_.schemas(), name))
            is_own = co_await is_copy_of_source(surroundings_.sessions, name);
        if (!is_own) log_.warn("cannot tell whose a table is; retrying", {kv("error", is_own.error())});
        if (is_own && is_own.value()) {
            tables_.end_contest(name);
            has_ended = true;
            continue;
        }
        for (const auto& closed : tables_.disputed()) {
            if (TableName(closed.keyspace, closed.table) == name && reported_.insert(name).second)
                log_.error("a table is not served", {kv("why", closed.why)});
        }
    }
    co_return has_ended;
}

}  // namespace penumbra::control
