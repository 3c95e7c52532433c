#include "control/checks/gate_facts.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "control/checks/others_rows.h"
#include "control/model/unmeasured.h"
#include "control/monitors/clock_watch.h"
#include "control/readiness/readiness.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

using routing::Phase;
using routing::Side;

namespace {

struct Answer {
    Facts::Cluster cluster;
    Status schema = ok();
};

/// The schema too, since a change that was made past us a moment ago has not been told yet.
Task<Answer> ask(ClusterView* cluster, Side side, Deadline by, Nanos allowed_skew) {
    auto clock = co_await read_clock(cluster, by);
    if (!clock) {
        const auto& error = clock.error();
        const bool is_down = error.code == Errc::unavailable && !cluster->is_up();
        if (is_down || !may_answer_later(error)) co_return Answer{{error.what}};
        co_return Answer{{without_answer(fmt::format("the {}", routing::to_string(side)), error)}};
    }
    auto schema = co_await cluster->see_schema(by);
    // A slow answer can show a skew that is not there, and can hide one.
    if (clock.value().uncertainty > allowed_skew / 10) {
        auto again = co_await read_sharply(cluster, by);
        if (again && again.value().uncertainty < clock.value().uncertainty) clock = std::move(again);
    }
    co_return Answer{{{}, clock.value().ahead, clock.value().uncertainty}, std::move(schema)};
}

Task<Unit> check_restarts(RestartWatch* restarts, Side side, Nanos timeout) {
    co_await restarts->check(side, timeout);
    co_return Unit{};
}

/// The schemas differ between the two halves of a client's change.
Task<void> await_client_ddl(const Surroundings* with, const CoordinatorOptions* options, const routing::Scope* scope) {
    const auto is_half_done = [&] {
        const auto schemas = with->schemas();
        if (!schemas[0] || !schemas[1]) return false;
        auto problems = sync::schema_problems(*schemas[0], *schemas[1], *scope, options->tenant_column);
        std::ranges::move(sync::schema_problems(*schemas[1], *schemas[0], *scope, options->tenant_column),
                          std::back_inserter(problems));
        return std::ranges::any_of(problems, [with](const auto& problem) { return with->is_changing(problem.table); });
    };
    const auto by = Deadline::in(Shard::here().clock(), options->look_timeout);
    const std::array notifiers{with->evidence.clusters_changed.get(), &with->pending_ddl->changed()};
    for (auto seen = Notifier::version_of(notifiers); !by.passed(Shard::here().now()) && is_half_done();
         seen = Notifier::version_of(notifiers))
        co_await Notifier::wait_for_any(notifiers, seen, by);
}

/// A verify reads the primary's tables, so it skips one that a failover has left on the source.
std::optional<GateResult> uncompared_table_gate(const Migration& migration, const Schemas& schemas,
                                                const routing::TenantColumns& columns) {
    const auto& [source, target] = schemas;
    if (!migration.sync.has_only_copy || !source || !target) return std::nullopt;
    for (const auto* table : sync::tables_in_scope(*source, migration.scope, columns)) {
        if (target->table(table->keyspace, table->name) != nullptr) continue;
        return GateResult{MoveGate::source_compared, false,
                          fmt::format("only the source has {}. To keep its rows, run `penumbra failover {} --to "
                                      "source`. Otherwise drop the table there",
                                      table->cql_name(), migration.name)};
    }
    return std::nullopt;
}

}  // namespace

Task<Facts> GateFacts::ask_clusters() {
    Facts facts;
    const auto by = Deadline::in(Shard::here().clock(), options_.probe_timeout);
    std::vector<Task<Answer>> asking;
    asking.push_back(ask(&surroundings_.source, Side::source, by, options_.allowed_skew));
    asking.push_back(ask(&surroundings_.target, Side::target, by, options_.allowed_skew));
    auto answers = co_await when_all(std::move(asking));
    facts.source = answers[0].cluster;
    facts.target = answers[1].cluster;
    for (const auto side : routing::kSides) {
        if (const auto& schema = answers[static_cast<std::size_t>(side)].schema; !schema)
            facts.schema_differences.push_back(
                without_answer(fmt::format("the {}'s schema", routing::to_string(side)), schema.error()));
    }
    facts.allowed_skew = options_.allowed_skew;
    co_return facts;
}

Task<Facts> GateFacts::gather(Migration migration, Move move) {
    auto facts = co_await ask_clusters();
    std::vector<Task<Unit>> checks;
    for (const auto side : routing::kSides) {
        if (facts.cluster(side).ahead)
            checks.push_back(check_restarts(&proof_.restarts, side, options_.probe_timeout / 2));
    }
    co_await when_all(std::move(checks));
    co_await await_client_ddl(&surroundings_, &options_, &migration.scope);
    proof_.tables.observe(surroundings_.schemas());
    if (const auto* now = book_.find(migration.id)) migration = *now;
    if (auto why = proof_.tables.dispute_of(migration); !why.empty())
        facts.schema_differences.push_back(std::move(why));

    if (move.begins_shadowing() && facts.both_answer() && book_.find(migration.id)) {
        const std::set<TableName> none;
        auto why = co_await takes_others_rows(&surroundings_, &book_, options_.tenant_column, migration, none);
        if (!why.empty()) facts.schema_differences.push_back(std::move(why));
    }

    const bool forward = routing::primary_of(move.from) == Side::source;
    const auto from = forward ? surroundings_.source.schema() : surroundings_.target.schema();
    const auto to = adjuster_.whole_schema(forward ? Side::target : Side::source);
    if (!from || !to) {
        facts.schema_differences.push_back(
            fmt::format("the schema of the {} is not known yet", !from == forward ? "source" : "target"));
    } else {
        auto found = sync::check_schema(*from, *to, migration.scope, options_.tenant_column);
        std::ranges::move(found, std::back_inserter(facts.schema_differences));
        if (routing::is_shadowed(move.to)) {
            found = adjuster_.accepted().own_expiries(
                sync::tables_in_scope(*from, migration.scope, options_.tenant_column), *to);
            std::ranges::move(found, std::back_inserter(facts.schema_differences));
        }
        const bool picky = !migration.scope.all_tenants() || !migration.scope.allow.empty();
        if (picky && sync::tables_in_scope(*from, migration.scope, options_.tenant_column).empty()) {
            facts.schema_differences.push_back(
                migration.scope.all_tenants()
                    ? "no table is in scope"
                    : fmt::format("no table in scope has the tenant column {}", options_.tenant_column.name()));
        }
    }
    if (surroundings_.owed_schema) {
        auto owed = surroundings_.owed_schema(migration.scope);
        facts.schema_differences.insert(facts.schema_differences.begin(), std::make_move_iterator(owed.begin()),
                                        std::make_move_iterator(owed.end()));
    }
    facts.decided = co_await decide_data_gates(migration, move, facts.source.problem);
    if (move.changes_primary()) {
        Tables tables;
        if (from) tables = sync::tables_in_scope(*from, migration.scope, options_.tenant_column);
        const auto ready =
            co_await decide_readiness(routing::primary_of(move.to), std::move(tables), facts.both_answer());
        facts.decided.insert(facts.decided.end(), ready.begin(), ready.end());
    }
    if (migration.copy.state == CopyState::failed) {
        auto left = co_await jobs_.left_by_copy(migration.id);
        facts.left_by_copy = std::move(left);
    }
    if (const auto* now = book_.find(migration.id)) migration = *now;
    facts.copy = migration.copy;
    facts.verify = migration.verify;
    facts.health = health_.of(migration);
    facts.has_failed_over = migration.sync.failed_over_at.has_value();
    facts.uncertain_for = surroundings_.owed.delays_switch_for(migration.id);
    facts.slow_clock_delay = surroundings_.evidence.floors->switch_delay(
        routing::primary_of(move.to), migration.shadow_since.value_or(0), Shard::here().clock().wall_micros());
    if (const auto creditor = move.creditor()) facts.owed = surroundings_.owed.of(*creditor, migration.id);
    facts.owed_allowed = pending_limit(facts.owed, options_);
    // Penumbra's own verify goes on across a change that keeps its direction.
    const auto job = jobs_.running(migration.id);
    const bool goes_on =
        job && job->kind == JobKind::verify && proof_.lifecycle.has_started(*job) && !move.must_drain();
    if (job && !goes_on) facts.running = job->kind;
    co_return facts;
}

Task<Facts> GateFacts::gather_and_sample(Migration migration, Move move, sync::SampleSize size) {
    auto facts = co_await gather(migration, move);
    if (!move.changes_primary() || !all_passed(check_all(move, facts))) co_return facts;
    std::vector<routing::ScopeId> scopes(1, migration.id);
    const auto sampled = co_await proof_.losses.check(std::move(scopes), size, options_.compare_wait);
    if (!sampled) facts.sample_problem = without_answer("a sample of the rows", sampled.error());
    if (const auto* now = book_.find(migration.id)) {
        facts.verify = now->verify;
        facts.health = health_.of(*now);
    }
    co_return facts;
}

std::vector<GateResult> GateFacts::evidence_gates(const Migration& migration, const Tables& tables, Side next_primary,
                                                  const sync::Observations::Seen& seen) const {
    const auto conditional = surroundings_.readiness ? surroundings_.readiness->with_conditions(tables) : Tables();
    const Guesses guesses{migration, next_primary, surroundings_.evidence, Shard::here().clock().wall_micros(),
                          adjuster_.accepted()};
    const auto usage_window = surroundings_.readiness ? surroundings_.readiness->window() : Nanos::max();
    return {ttls_gate(tables, guesses, usage_window), lifetimes_gate(tables, guesses, ended_rows_.of(migration.id)),
            future_cells_gate(tables, conditional, migration, next_primary, seen, guesses.now)};
}

GateResult GateFacts::ttls_on(const Migration& migration, Side next_primary) const {
    const auto schema = surroundings_.any_schema();
    const auto tables = schema ? sync::tables_in_scope(*schema, migration.scope, options_.tenant_column) : Tables();
    const Guesses guesses{migration, next_primary, surroundings_.evidence, Shard::here().clock().wall_micros(),
                          adjuster_.accepted()};
    return ttls_gate(tables, guesses, surroundings_.readiness ? surroundings_.readiness->window() : Nanos::max());
}

GateResult GateFacts::lifetimes_on(const Migration& migration, Side survivor) const {
    const auto schema = surroundings_.cluster(survivor).schema();
    const auto tables = schema ? sync::tables_in_scope(*schema, migration.scope, options_.tenant_column) : Tables();
    const Guesses guesses{migration, survivor, surroundings_.evidence, Shard::here().clock().wall_micros()};
    return lifetimes_gate(tables, guesses, ended_rows_.of(migration.id));
}

Task<std::vector<GateResult>> GateFacts::decide_data_gates(Migration migration, Move move, std::string source_problem) {
    std::vector<GateResult> gates;
    auto compared = compared_gate(migration, source_problem.empty());
    if (is_unmeasured(source_problem)) compared = {MoveGate::source_compared, false, std::move(source_problem)};
    gates.push_back(uncompared_table_gate(migration, surroundings_.schemas(), options_.tenant_column)
                        .value_or(std::move(compared)));
    if (std::ranges::count(gates_of(move), MoveGate::other_clients) > 0) {
        const auto listed = co_await proof_.clients.check(options_.probe_timeout / 2);
        const auto* latest = book_.find(migration.id);
        auto gate = clients_gate(latest ? latest->sync : migration.sync);
        // A list that times out for long counts as hidden clients, but only its next answer shows whether any exist.
        if (!listed && (gate.passed || listed.error().code == Errc::timeout))
            gate = {gate.gate, false, without_answer("the connected clients", listed.error())};
        gates.push_back(std::move(gate));
    }
    const auto target = surroundings_.target.schema();
    const auto source = surroundings_.any_schema();
    // A cancel requires neither cluster.
    const auto tables = source ? sync::tables_in_scope(*source, migration.scope, options_.tenant_column) : Tables();
    const auto seen = surroundings_.evidence.observations->all();
    if (move.changes_primary() || !routing::is_shadowed(move.to))
        std::ranges::move(evidence_gates(migration, tables, routing::primary_of(move.to), seen),
                          std::back_inserter(gates));
    if (!target) co_return gates;
    gates.push_back(tombstones_gate(tables, *target));
    auto divided = tables;
    std::erase_if(divided, [this](const cql::Table* table) {
        return !routes_.router()->has_rows_on(Side::source, table->keyspace, table->name);
    });
    gates.push_back(reads_gate(divided, seen, options_.unmergeable_reads, Shard::here().clock().wall_micros()));
    co_return gates;
}

Task<std::vector<GateResult>> GateFacts::decide_readiness(Side next_primary, Tables tables, bool both_answer) {
    std::vector<GateResult> gates;
    if (surroundings_.readiness && both_answer) {
        gates = co_await surroundings_.readiness->judge(next_primary, used_names(tables), options_.look_timeout);
        co_return gates;
    }
    // The gate clusters_reachable is closed then, and a forced change must not wait for more probes.
    for (const auto gate : Readiness::kGates)
        gates.push_back({gate, true, "not checked, because a cluster has not answered"});
    co_return gates;
}

}  // namespace penumbra::control
