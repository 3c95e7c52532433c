#include "control/commands/cleanup_command.h"

#include <cmath>
#include <utility>

#include <fmt/format.h>

#include "control/model/refusals.h"
#include "control/tenants/tenant_census.h"

namespace penumbra::control {

Situation situation_of(const CleanupPlan& plan) {
    return {.phase = routing::only(routing::other(plan.cluster)),
            .closed_gates = std::set<std::string>(plan.obstacles.begin(), plan.obstacles.end())};
}

Task<Result<CleanupPlan>> CleanupCommand::make_plan(const Migration* migration, Counters counters) {
    const auto left = cluster_left_by(*migration);
    CO_TRY(left);
    CO_TRY(check_confirmed(*migration));
    const auto authority = routing::other(left.value());
    for (const auto side : routing::kSides) {
        auto& cluster = surroundings_.cluster(side);
        const auto& record = book_.cluster(side);
        if (record.is_retired || !cluster.is_up()) {
            co_return fail(Errc::conflict,
                           fmt::format("the {} is {}, and a cleanup requires both clusters", routing::to_string(side),
                                       record.is_retired ? "retired" : "down"));
        }
        if (side == authority && record.is_rebuilt) {
            co_return fail(Errc::conflict,
                           fmt::format("the {} was rebuilt, so the {} may have the only copy of these rows",
                                       routing::to_string(side), routing::to_string(left.value())));
        }
        AWAIT_OK(cluster.see_schema(Deadline::in(Shard::here().clock(), Seconds(10))));
    }
    CleanupPlan planned{migration->name, left.value()};
    planned.tables = plan_cleanup(*migration, *routes_.router(), *surroundings_.cluster(left.value()).schema(),
                                  *surroundings_.cluster(authority).schema(), counters);
    judge_cleanup(planned, *migration, *routes_.router(), *surroundings_.cluster(left.value()).schema());
    co_return planned;
}

Task<Result<CleanupPlan>> CleanupCommand::dry_run(CleanupOrder order) {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return stopping();
    CO_TRY(const auto migration, book_.lookup(order.migration));
    AWAIT_VALUE(auto planned, make_plan(&migration, order.counters));

    TenantCensus::Input input;
    input.cluster = &surroundings_.cluster(planned.cluster);
    input.side = planned.cluster;
    input.budget = surroundings_.budget;
    input.router = routes_.router();
    input.schema = input.cluster->schema();
    input.only = migration.id;
    input.max_keys = 20'000;
    std::vector<CleanupPlan::Table*> estimated;
    for (auto& table : planned.tables) {
        const auto* definition = input.schema->table(table.keyspace, table.name);
        if (!definition || !table.why_kept.empty()) continue;
        auto key = input.router->tenant_column().of(*definition);
        if (!key.is_in_partition_key() && !migration.scope.all_tenants()) continue;
        input.tables.push_back({definition, key.is_in_partition_key() ? std::move(key) : routing::TenantKey()});
        estimated.push_back(&table);
    }
    TenantCensus census(std::move(input));
    co_await census.advance(Deadline::in(Shard::here().clock(), Seconds(5)));
    for (std::size_t i = 0; i < census.finished().size(); ++i) {
        const auto& result = census.finished()[i];
        // A sample that misses the tenant does not show that it has no rows.
        if (result.error.empty() && (result.rows > 0 || result.listed_share == 1))
            estimated[i]->rows = static_cast<std::uint64_t>(std::llround(result.rows));
    }
    co_return planned;
}

Task<Result<JobView>> CleanupCommand::start(CleanupOrder order) {
    AWAIT_VALUE(const auto turn, queue_.enter());
    CO_TRY(const auto migration, book_.lookup(order.migration));
    AWAIT_VALUE(const auto planned, make_plan(&migration, order.counters));
    if (order.confirm != migration.name) {
        co_return fail(
            Errc::invalid_argument,
            fmt::format("a cleanup permanently deletes rows from the {}; confirm it with the migration's name ({})",
                        routing::to_string(planned.cluster), migration.name));
    }
    CO_TRY(check_expectation(order.expectation, migration.name, situation_of(planned)));
    CO_TRY(check_reason(order.force, order.reason));
    if (!planned.obstacles.empty() && !order.force) {
        co_return fail(Errc::conflict, fmt::format("{}: {}. --force with a --reason deletes the rows anyway",
                                                   migration.name, fmt::join(planned.obstacles, "; ")));
    }
    CO_TRY(jobs_.check_idle(migration));
    std::vector<std::string> kept;
    for (const auto& table : planned.tables) {
        if (!table.why_kept.empty()) kept.push_back(table.keyspace + "." + table.name);
    }
    // Tables without rows of the migration get no tombstones, so they must not restrict the migration that has them.
    auto cleaned = migration;
    for (const auto& known : book_.tables()) {
        const auto& name = known.first;
        const auto is_same = [&](const auto& one) { return one.keyspace == name.first && one.name == name.second; };
        if (!migration.scope.covers_table(name.first, name.second) || std::ranges::any_of(planned.tables, is_same))
            continue;
        CO_TRY(auto pattern, routing::TablePattern::parse(name.first + "." + name.second));
        cleaned.scope.deny.push_back(std::move(pattern));
    }
    auto entry = done_entry("cleanup", std::move(order.by), migration.name);
    entry.from = migration.phase;
    if (planned.cluster == routing::Side::target) {
        AWAIT_OK(log_.add(std::move(cleaned), entry.at));
    }
    entry.reason = fmt::format(", on the {}{}", routing::to_string(planned.cluster),
                               order.counters == Counters::everywhere ? ", with counters" : "");
    entry.forced = order.force;
    if (order.force) entry.reason += ": " + order.reason;
    co_return co_await jobs_.start_cleanup(migration, entry.at, std::move(kept), order.pace, entry);
}

}  // namespace penumbra::control
