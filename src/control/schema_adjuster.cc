#include "control/schema_adjuster.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/session.h"
#include "control/checks/others_rows.h"
#include "control/tenants/key_pager.h"
#include "cql/types/elements.h"

namespace penumbra::control {

using routing::Side;

namespace {

constexpr Seconds kSchemaPatience{10};

ScopeUse intended_use(const routing::Scope& scope, const SyncRecord& sync, Move move) {
    return {&scope, move.to, move.begins_shadowing() && !sync.is_unconfirmed};
}

}  // namespace

SchemaAdjuster::Intent::Intent(SchemaAdjuster& adjuster, const Migration& migration, Move move)
    : adjuster_(adjuster), scope_(migration.scope), use_(intended_use(scope_, migration.sync, move)) {
    adjuster_.intents_.push_back(this);
}

SchemaAdjuster::Intent::Intent(SchemaAdjuster& adjuster, const Migration& migration, JobKind kind)
    : adjuster_(adjuster),
      scope_(migration.scope),
      use_{&scope_, migration.phase, kind == JobKind::copy, kind == JobKind::verify} {
    adjuster_.intents_.push_back(this);
}

SchemaAdjuster::Intent::~Intent() {
    adjuster_.intents_.remove(this);
    adjuster_.changed_.notify();
}

SchemaAdjuster::SchemaAdjuster(Book& book, const Surroundings& surroundings, routing::Phase default_phase,
                               routing::TenantColumns tenant_column)
    : book_(book), surroundings_(surroundings) {
    settings_.default_phase = default_phase;
    settings_.tenant_column = std::move(tenant_column);
}

void SchemaAdjuster::configure(bool defer_indexes, schema::AcceptedLosses accepted) {
    settings_.defer_indexes = defer_indexes;
    settings_.accepted = std::move(accepted);
    changed_.notify();
}

Task<Status> SchemaAdjuster::load() {
    AWAIT_VALUE(recorded_, book_.on_store(&StateStore::adjustments));
    co_return ok();
}

Task<void> SchemaAdjuster::watch(SchemaAdjuster* self, StopSignal* stop) {
    constexpr Nanos kGather = Seconds(1), kRetryInterval = Seconds(15);
    const std::array<const Notifier*, 3> notifiers{&self->changed_, &self->book_.changed(),
                                                   self->surroundings_.evidence.clusters_changed.get()};
    for (;;) {
        const auto pause = self->last_error_.empty() ? kGather : kRetryInterval;
        co_await sleep(pause, stop);
        if (stop->requested()) co_return;
        const auto seen = Notifier::version_of(notifiers);
        auto adjusted = co_await self->adjust(nullptr, nullptr);
        auto created = co_await self->create_paxos_tables(nullptr, nullptr, stop);
        if (adjusted && !created) adjusted = fail(std::move(created).error());
        self->last_error_ = adjusted ? std::string() : adjusted.error().what;
        if (!adjusted) {
            self->log_.warn("cannot suspend, restore or prepare a schema feature; retry in 15 s",
                            {kv("error", adjusted.error())});
        } else if (!adjusted.value()) {
            co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), stop);
        }
    }
}

Task<Result<bool>> SchemaAdjuster::prepare(const Intent* intent) {
    AWAIT_VALUE(const bool adjusted, adjust(&intent->scope_, &intent->use_));
    AWAIT_OK(create_paxos_tables(&intent->scope_, &intent->use_, nullptr));
    co_return adjusted;
}

Task<void> SchemaAdjuster::release(routing::Scope scope) {
    const auto adjusted = co_await adjust(&scope, nullptr);
    if (adjusted) co_return;
    log_.warn("cannot restore a suspended schema feature yet; retrying in the background",
              {kv("error", adjusted.error())});
    changed_.notify();
}

cql::SchemaPtr SchemaAdjuster::whole_schema(Side side) const {
    auto schema = surroundings_.cluster(side).schema();
    const auto other = surroundings_.cluster(routing::other(side)).schema();
    return schema && other ? with_suspended_parts(schema, *other, side, recorded_) : schema;
}

std::vector<std::string> SchemaAdjuster::conflicts(const Migration& migration, Move move) const {
    const auto use = intended_use(migration.scope, migration.sync, move);
    auto known = facts(&use);
    known.shared.clear();  // prepare() looks again
    return plan_adjustments(known, recorded_, &migration.scope).conflicts;
}

AdjustmentFacts SchemaAdjuster::facts(const ScopeUse* intent) const {
    auto facts = settings_;
    facts.schemas = {surroundings_.source.schema(), surroundings_.target.schema()};
    // The target may be the primary of rows whose phase is not confirmed since a restore.
    const auto is_unconfirmed = [](const auto& one) { return one.second.sync.is_unconfirmed; };
    const auto may_be_adjusted = [this](const std::string& keyspace) {
        const auto reaches = [&](const auto& one) { return one.second.scope.reaches_keyspace(keyspace); };
        return keyspace.empty() || std::ranges::any_of(book_.all(), reaches);
    };
    const bool is_restoring = std::ranges::any_of(book_.service.unconfirmed, may_be_adjusted) ||
                              std::ranges::any_of(book_.all(), is_unconfirmed);
    if (is_restoring) facts.defer_indexes = false;
    facts.uses = [this, intent] {
        auto uses = scope_uses(book_.all());
        for (const auto* other : intents_) {
            if (&other->use_ != intent) uses.push_back(other->use_);
        }
        return uses;
    };
    if (intent != nullptr) facts.intent = *intent;
    return facts;
}

bool SchemaAdjuster::is_away(Side side) const {
    return !surroundings_.cluster(side).is_up() || book_.cluster(side).is_retired;
}

AdjustmentPlan SchemaAdjuster::plan(const routing::Scope* only, const ScopeUse* intent) const {
    auto planned = plan_adjustments(facts(intent), recorded_, only);
    std::erase_if(planned.steps, [this](const AdjustmentStep& step) { return is_away(step.adjustment.side); });
    return planned;
}

Task<Result<bool>> SchemaAdjuster::adjust(const routing::Scope* only, const ScopeUse* intent) {
    const auto turn = co_await turns_.take(SIZE_MAX);
    // The other people may have left since.
    if (intent != nullptr) settings_.shared.clear();
    auto planned = plan(only, intent);
    std::vector<Side> sides;
    for (const auto side : routing::kSides) {
        if (!planned.steps.empty() && surroundings_.cluster(side).is_up()) sides.push_back(side);
    }
    // A stale schema could show a suspended part as present, and its record would then be dropped.
    for (const auto side : sides) {
        const auto by = Deadline::in(Shard::here().clock(), kSchemaPatience);
        AWAIT_OK(surroundings_.cluster(side).see_schema(by));
    }
    if (!sides.empty()) {
        AWAIT_OK(find_shared_tables(plan(only, intent).steps, intent));
        planned = plan(only, intent);
    }
    if (!planned.conflicts.empty()) co_return fail(Errc::conflict, planned.conflicts.front());

    // One table that refuses does not hold up the others.
    Status all = ok();
    for (const auto& step : planned.steps) {
        auto done = co_await carry_out(step, intent);
        if (!done && all) all = std::move(done);
    }
    for (const auto side : sides) {
        const auto by = Deadline::in(Shard::here().clock(), kSchemaPatience);
        auto seen = co_await surroundings_.cluster(side).see_schema(by);
        if (!seen && all) all = std::move(seen);
    }
    CO_TRY(std::move(all));
    co_return !planned.steps.empty();
}

Task<Status> SchemaAdjuster::find_shared_tables(std::vector<AdjustmentStep> steps, const ScopeUse* intent) {
    const auto schema = surroundings_.target.schema();
    // A migration of whole tables has passed that gate, or the operator has forced it.
    if (!schema || (intent != nullptr && intent->scope->all_tenants())) co_return ok();
    std::set<const cql::Table*> seen;
    for (const auto& step : steps) {
        const auto& part = step.adjustment;
        const auto* table = schema->table(part.keyspace, part.table);
        if (!step.suspends || part.side != Side::target || table == nullptr || !seen.insert(table).second) continue;
        AWAIT_VALUE(const bool is_shared,
                    has_other_tenants(surroundings_.sessions, &book_, settings_.tenant_column, table));
        if (is_shared) settings_.shared.emplace(part.keyspace, part.table);
    }
    co_return ok();
}

/// Each table takes seconds. This needs no turn, because it stores no record and a repeat is harmless.
Task<Status> SchemaAdjuster::create_paxos_tables(const routing::Scope* only, const ScopeUse* intent,
                                                 const StopSignal* stop) {
    const auto wanted = plan(only, intent).without_paxos;
    Status all = ok();
    for (const auto& one : wanted) {
        if (stop != nullptr && stop->requested()) break;
        if (is_away(one.first) || with_paxos_.contains({one.first, one.second.id})) continue;
        auto done = co_await create_paxos_table(one.first, &one.second);
        if (!done && all) all = std::move(done);
    }
    co_return all;
}

/// A serial read needs the Paxos table too (storage_proxy::cas), and changes no row.
Task<Status> SchemaAdjuster::create_paxos_table(Side side, const cql::Table* table) {
    std::vector<cql::Cell> key;
    for (const auto* column : table->partition_key()) key.emplace_back(cql::any_value(*column->type));
    const auto text = fmt::format("SELECT {} FROM {} WHERE {} LIMIT 1 USING TIMEOUT {}s",
                                  cql::quote_identifier(table->partition_key().front()->name), table->cql_name(),
                                  partition_key_condition(*table), kSchemaPatience.count());
    auto* session = surroundings_.sessions[static_cast<std::size_t>(side)];
    cluster::QueryOptions options;
    options.consistency = cql::Consistency::local_serial;
    options.by = Deadline::in(Shard::here().clock(), 2 * kSchemaPatience);
    auto read = co_await session->execute(text, key, options);
    // The server counts the creation against its timeout for contention, which is a second.
    if (!read) read = co_await session->execute(text, key, options);
    if (!read) {
        co_return fail(std::move(read).error().in(fmt::format("the {} cannot prepare {} for conditional writes",
                                                              routing::to_string(side), table->cql_name())));
    }
    with_paxos_.emplace(side, table->id);
    co_return ok();
}

Task<Status> SchemaAdjuster::carry_out(AdjustmentStep step, const ScopeUse* intent) {
    std::optional<schema::SchemaTurns::Turn> turn;
    if (!step.statement.empty()) {
        turn = co_await surroundings_.schema_turns->take_next(Deadline::in(Shard::here().clock(), 6 * kSchemaPatience));
        if (!turn) co_return fail(Errc::overloaded, "other schema changes are in progress; try again");
        // An application's change may have come since the plan was made, and it wins.
        routing::Scope only;
        if (auto pattern = routing::TablePattern::parse(step.adjustment.keyspace + "." + step.adjustment.table))
            only.allow.push_back(std::move(pattern).value());
        const auto steps = plan(&only, intent).steps;
        const auto now = std::ranges::find_if(steps, [&](const AdjustmentStep& one) {
            return one.suspends == step.suspends && one.adjustment.key() == step.adjustment.key();
        });
        if (now == steps.end()) co_return ok();
        step = *now;
    }
    const auto& adjustment = step.adjustment;
    const auto what = to_string(adjustment);
    if (step.suspends) {
        AWAIT_OK(book_.on_store(&StateStore::put_adjustment, adjustment));
        recorded_.insert_or_assign(adjustment.key(), adjustment);
    }
    if (!step.statement.empty()) {
        const std::string_view verb = step.suspends ? "suspended" : "restored";
        auto altered = co_await surroundings_.alter_schema(adjustment.side, step.statement);
        if (!altered) co_return fail(std::move(altered).error().in(fmt::format("{} cannot be {}", what, verb)));
        log_.info(fmt::format("schema feature {}", verb), {kv("part", what)});
    }
    if (step.suspends) co_return ok();
    AWAIT_OK(book_.on_store(&StateStore::remove_adjustment, adjustment));
    recorded_.erase(adjustment.key());
    co_return ok();
}

}  // namespace penumbra::control
