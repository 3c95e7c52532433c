#include "sync/replay/fact_finder.h"

#include <algorithm>
#include <utility>

#include "sync/reconcile/resync.h"
#include "sync/replay/resyncer.h"
#include "sync/rows/schema_check.h"

namespace penumbra::sync {

namespace {

/// Offers a shadow's rejected writes again if a client has dropped their tables since, which ends them, or if their
/// tables are no longer unreadable. Blocks on the disk.
void retry_outdated_rejections(const ReplayContext& context) {
    constexpr std::size_t kMostRead = 10'000;
    const Schemas schemas{context.other.schema(), context.own.schema()};
    if (!schemas.from || !schemas.to) return;
    for (const auto& rejected : context.journal.set_aside_entries(std::nullopt, kMostRead)) {
        const auto& entry = rejected.entry;
        if (entry.stream != context.stream()) continue;
        const auto scope = context.control.scope(routing::ScopeId(entry.scope));
        if (!scope || !scope->is_shadowed || scope->primary == context.side) continue;
        const auto is_dropped = [&](const Rows& rows) {
            return schemas.lack(rows.keyspace, rows.table) &&
                   context.control.was_cleared_since(rows, entry.appended_at);
        };
        const auto is_readable = [&](const Rows& rows) {
            const auto* table = schemas.from->table(rows.keyspace, rows.table);
            return table == nullptr || table->unreadable.empty();
        };
        const auto rows = rows_of_entry(context.journal, entry);
        const bool is_outdated = rejected.reason.starts_with(kUnreadableTable) ? std::ranges::all_of(rows, is_readable)
                                                                               : std::ranges::all_of(rows, is_dropped);
        if (!rows.empty() && is_outdated) context.journal.retry_set_aside(entry.id);
    }
}

}  // namespace

bool was_overtaken(const ReplayContext& context, const Item& item, std::span<const Rows> rows,
                   std::int64_t written_at) {
    const auto was_emptied = [&](const Rows& one) {
        return item.is_for_both() ? context.control.was_emptied_since(one, written_at)
                                  : context.control.was_emptied_on(context.side, one, written_at);
    };
    return std::ranges::any_of(rows, was_emptied);
}

FactFinder::FactFinder(const ReplayContext& context, const Queue& queue, const Claims& claims)
    : context_(context), queue_(queue), claims_(claims), notifiers_(context.control.notifiers()) {}

std::shared_ptr<const ReplayScope> FactFinder::scope(routing::ScopeId id) {
    const auto version = Notifier::version_of(notifiers_);
    if (std::exchange(scopes_version_, version) != version) scopes_.clear();
    const auto [known, is_new] = scopes_.try_emplace(id);
    if (!is_new) return known->second;
    if (auto found = context_.control.scope(id)) known->second = std::make_shared<const ReplayScope>(*std::move(found));
    return known->second;
}

void FactFinder::see_schemas() {
    const std::array present{context_.own.schema(), context_.other.schema()};
    for (std::size_t i = 0; i < present.size(); ++i) {
        if (!present[i] || present[i] == schemas_[i]) continue;
        const auto before = std::exchange(schemas_[i], present[i]);
        const auto is_gone_or_mended = [&](const cql::Table* table) {
            const auto* successor = present[i]->table(table->keyspace, table->name);
            return successor == nullptr || successor->unreadable != table->unreadable;
        };
        if (!before || std::ranges::any_of(before->tables(), is_gone_or_mended)) retry_outdated_rejections(context_);
        if (!before) continue;
        for (const auto* table : tables_in_scope(*present[i], {}, "")) {
            const auto* earlier = before->table(table->keyspace, table->name);
            if (earlier == nullptr || earlier->tombstone_life() >= table->tombstone_life()) continue;
            const auto until = Shard::here().clock().wall_micros() - Micros(earlier->tombstone_life()).count();
            context_.evidence.observations->add({Observation::Kind::purged_until, table->keyspace, table->name}, until);
        }
    }
}

ItemFacts FactFinder::facts_of(const QueuedItem& queued, ItemFacts::Mode mode, journal::EntryId promoted_below) {
    using enum ItemFacts::Scope;
    const auto& item = *queued.item;
    ItemFacts facts{.now = Shard::here().clock().now(), .mode = mode};
    if (mode == ItemFacts::Mode::suspended) return facts;
    see_schemas();
    if (mode == ItemFacts::Mode::promotion) {
        facts.awaits_schema = awaits_schema(item);
        if (!item.effect) return facts;
        find_statements(item, item.id(), facts);
        // A younger entry with an older effect belongs to the next promotion.
        find_older_effect(item, [=](const Item& one) { return one.id() < promoted_below; }, facts);
        return facts;
    }
    const auto known = scope(item.scope());
    facts.scope = !known ? gone : known->is_shadowed ? shadowed : unshadowed;
    facts.is_primary = known && known->primary == context_.side;
    const bool has_frame = item.is_statement() || item.kind == Item::Kind::list_write;
    if (has_frame && queued.progress.delivery <= ItemProgress::Delivery::on_primary) describe_statement(item, facts);
    describe_resync(queued, facts);
    return facts;
}

bool FactFinder::is_counter(const Item& item) const {
    return std::ranges::any_of(item.rows, [schema = context_.own.schema()](const Rows& rows) {
        const auto* table = schema ? schema->table(rows.keyspace, rows.table) : nullptr;
        return table != nullptr && table->is_counter;
    });
}

/// The shadow gets a counter update only after the primary has confirmed it, and that entry has an effect. A switch may
/// keep the update from the shadow. An earlier process may have sent a repair.
bool FactFinder::is_provisional(const Item& item) const {
    if (item.kind != Item::Kind::resync || item.is_range() || !is_counter(item)) return false;
    const bool is_deferred = item.effect == Effect::State::unsent && context_.traffic.defers_counters(item.scope());
    return (!item.effect || is_deferred) && !item.entry.is_retried && item.entry.appended_at > started_at_;
}

bool FactFinder::awaits_schema(const Item& item) const {
    return std::ranges::any_of(item.rows, [&](const Rows& rows) {
        return context_.control.awaits_change(context_.side, rows, item.entry.appended_at);
    });
}

void FactFinder::describe_statement(const Item& item, ItemFacts& facts) const {
    const auto written_at = item.entry.appended_at;
    facts.age = Micros(Shard::here().clock().wall_micros() - written_at);
    facts.late_window = context_.follow_ups.window();
    facts.is_recovered = written_at <= started_at_;
    facts.awaits_schema = awaits_schema(item);
    if (facts.is_primary && item.is_retried_mutation()) {
        // A schema change may wait for this item, so this item waits for none that awaits a schema change.
        const ItemIndex::Filter goes_first = [this](const Item& one) { return !awaits_schema(one); };
        for (const auto& rows : item.rows) {
            if (const auto* next = queue_.writes().next_retry(item, rows, goes_first)) facts.younger_retry = next->id();
        }
    }
    // A write may take a request's time to arrive. A batch gets no such margin, since no resync can complete it.
    const auto age_on_arrival =
        facts.age + (item.kind == Item::Kind::batch ? Nanos(0) : context_.options.request_timeout);
    facts.is_overtaken = was_overtaken(context_, item, item.rows, written_at);
    for (const auto& rows : item.rows) {
        facts.is_too_old |= context_.evidence.observations->may_have_purged(rows.keyspace, rows.table, written_at);
        for (const auto& schema : schemas_) {
            const auto* table = schema ? schema->table(rows.keyspace, rows.table) : nullptr;
            facts.is_too_old |= table != nullptr && age_on_arrival >= table->tombstone_life();
        }
    }
}

void FactFinder::describe_resync(const QueuedItem& queued, ItemFacts& facts) const {
    const auto& item = *queued.item;
    facts.losses_version = context_.evidence.losses->changed().version();
    switch (queued.progress.stage) {
        case ItemProgress::Stage::unclaimed:
            facts.claimant = claims_.claimant(queued);
            if (const auto claimant = facts.claimant ? queue_.find(item.scope(), *facts.claimant) : nullptr)
                facts.is_claimant_held_back = claimant->progress.held_back_at == facts.losses_version;
            if (facts.is_claimant_held_back) find_older_effect(item, {}, facts);
            if (!facts.claimant && queued.progress.is_provisional && item.effect) {
                // The resync of a deferred update must not add one that may still arrive.
                const ItemIndex::Filter may_arrive = [](const Item& one) {
                    return one.effect == Effect::State::in_doubt;
                };
                find_older_effect(item, may_arrive, facts);
                facts.claimant = facts.older_effect;
            }
            return;
        case ItemProgress::Stage::claimed:
            facts.is_counter = is_counter(item);
            return;
        case ItemProgress::Stage::prepared:
            return;
        case ItemProgress::Stage::drained:
            // Two statements that are resynced instead must not wait for each other.
            find_statements(item, item.is_statement() ? item.id() : queued.barrier, facts);
            return;
        case ItemProgress::Stage::resynced:
            break;
    }
    if (item.effect) find_older_effect(item, {}, facts);
    if (item.kind != Item::Kind::resync || !item.has(tag::kAtRisk)) return;
    const auto* refused = queue_.follow_ups().find(ItemIndex::Group::resyncs, item.scope(), item.rows.front(),
                                                   [&](const Item& one) { return one.terms.is_refused; });
    if (refused != nullptr) facts.refused_follow_up = refused->id();
}

void FactFinder::find_statements(const Item& item, journal::EntryId below, ItemFacts& facts) const {
    const ItemIndex::Filter is_unsent = [&](const Item& statement) {
        // A promotion leaves logged batches to the replay.
        if (facts.mode == ItemFacts::Mode::promotion && statement.kind == Item::Kind::batch) return false;
        return queue_.find(statement)->progress.delivery != ItemProgress::Delivery::sent;
    };
    for (const auto& rows : item.rows) {
        const auto* found =
            queue_.writes().find(ItemIndex::Group::statements, item.scope(), rows, is_unsent, {0, below});
        if (found == nullptr) continue;
        facts.older_statement = found->id();
        return;
    }
    // Spilled statements are younger than one in memory, and may wait for its room.
    if (item.is_statement()) return;
    const auto spilled = context_.journal.spilled(context_.stream(), item.entry.scope).untagged;
    facts.has_spilled_statements = spilled && spilled->id < below;
}

void FactFinder::find_older_effect(const Item& item, const ItemIndex::Filter& accepts, ItemFacts& facts) const {
    for (const auto& rows : item.rows) {
        const auto* found =
            queue_.writes().find(ItemIndex::Group::effects, item.scope(), rows, accepts, {item.sequence, item.id()});
        if (found != nullptr) facts.older_effect = found->id();
    }
}

}  // namespace penumbra::sync
