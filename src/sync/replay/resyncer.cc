#include "sync/replay/resyncer.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/capacities.h"
#include "base/inject.h"
#include "cql/protocol/error_phrases.h"
#include "cql/types/token.h"
#include "cql/types/value.h"
#include "sync/io/requester.h"
#include "sync/pending/at_risk_log.h"
#include "sync/pending/key_only_inserts.h"

namespace penumbra::sync {

namespace {

using OutcomeKind = StepOutcome::Kind;

/// Whether the item may be for an acknowledged write that the shadow lacks.
bool stands_for_missing_write(const QueuedItem& queued) {
    const auto& item = *queued.item;
    if (item.kind == Item::Kind::unconfirmed) return false;
    if (item.kind == Item::Kind::mutation) return queued.progress.delivery != ItemProgress::Delivery::sent;
    return !item.has(tag::kReversed) || item.has(tag::kEffect);
}

/// WorkOptions::key_only_expires of a row. A replayed write lives for a second at least, so a row may be there shortly
/// after its expiry. If it stays, another write keeps it alive.
std::int64_t key_only_expiry(QueuedItem& queued, const Rows& row) {
    constexpr Nanos kRevived = Seconds(3);
    const auto& clock = Shard::here().clock();
    const auto now = clock.wall_micros() / 1'000'000;
    if (row.expires == 0 || row.expires > now) return row.expires;
    if (!queued.overdue_since) queued.overdue_since = clock.now();
    return clock.now() - *queued.overdue_since < kRevived ? now : 0;
}

std::string describe_refusals(const Rows& rows, const Report& report) {
    auto text = fmt::format("{}.{}: {} values refused", rows.keyspace, rows.table, report.refused);
    const auto sample = std::ranges::find(report.samples, DifferenceKind::refused, &Difference::kind);
    if (sample != report.samples.end()) text += ": " + (sample->source.empty() ? sample->target : sample->source);
    return text;
}

/// Whether a statement may have changed the TTL of a key-only row that the resync did not write. No read shows that.
bool may_renew_marker(const cql::Table& table, const Report& report, const Observations& observations) {
    if (report.uncopied_guesses > 0) return true;
    const bool is_unchanged_key_only = report.rows > 0 && report.cells == 0 && report.statements == 0;
    return is_unchanged_key_only && (table.default_ttl > 0 || observations.contains({Observation::Kind::marker_ttl,
                                                                                     table.keyspace, table.name}));
}

/// `odd_value`: at least one kind of server refuses a value of the key for its column.
enum class KeyFit : std::uint8_t { fits, odd_value, other_columns };

/// A key that does not fit may be of an earlier table of that name.
KeyFit fit_of_key(const cql::Table& table, const Rows& rows) {
    if (rows.partition_key.empty()) return KeyFit::fits;
    const auto partition = table.partition_key();
    const auto clustering = rows.clustering.empty() ? std::vector<const cql::ColumnDef*>() : table.clustering();
    const auto parts = cql::split_partition_key(rows.partition_key, partition.size());
    if (!parts || clustering.size() != rows.clustering.size()) return KeyFit::other_columns;
    const auto is_valid = [](const cql::ColumnDef* column, BytesView value) {
        return cql::validate(*column->type, value).has_value();
    };
    const bool fits =
        std::ranges::equal(partition, *parts, is_valid) && std::ranges::equal(clustering, rows.clustering, is_valid);
    return fits ? KeyFit::fits : KeyFit::odd_value;
}

StepOutcome outcome_of_append(const Result<journal::EntryId>& entry) {
    return entry ? StepOutcome{} : StepOutcome{OutcomeKind::outage, to_string(entry.error())};
}

}  // namespace

Pair Resyncer::pair_of(const RunningStep& step) const {
    return {context_.other,
            context_.own,
            context_.traffic,
            context_.range_lock,
            step.item().scope(),
            step.scope->scope,
            step.scope->tenant_column,
            routing::other(context_.side),
            step.scope->unknown_timestamp,
            step.scope->all_read_since};
}

WorkOptions Resyncer::basic_options() const {
    WorkOptions work{.evidence = context_.evidence};
    work.attempts = 3;
    work.request_timeout = context_.options.request_timeout;
    work.pacer = context_.scanner->pacer();
    return work;
}

StepOutcome Resyncer::await_schema(const Rows& table, std::string error) {
    const auto now = Shard::here().clock().now();
    const auto patience = context_.options.schema_patience;
    auto& mismatch = mismatches_.try_emplace({table.keyspace, table.table}, Mismatch{now, now}).first->second;
    const bool is_new = now - mismatch.last_seen > std::max(patience, 2 * context_.options.retry.longest_pause);
    if (is_new || context_.control.is_changing(context_.side, table)) mismatch.since = now;
    mismatch.last_seen = now;
    if (now - mismatch.since >= patience) return {OutcomeKind::refused, std::move(error)};
    log_.limited(schema_limit_, now)
        .info("resync paused until both clusters have the same schema", {kv("error", error)});
    return {OutcomeKind::schema_differs, std::move(error)};
}

/// Cassandra lists a new table before it serves it, so a loaded schema does not prove that such a refusal is final.
StepOutcome Resyncer::outcome_on(const Rows& table, const Error& error) {
    const bool lacks_schema = error.code == Errc::server && cql::reports_unknown_name(error.what);
    return lacks_schema ? await_schema(table, to_string(error)) : outcome_of(error);
}

Task<StepOutcome> Resyncer::for_each_table(RunningStep step, TableStep run) {
    if (!step.scope) co_return StepOutcome{OutcomeKind::not_yet};
    // A write may be in a column that was added a moment before it.
    const auto seen =
        co_await Schemas::as_of(context_.other, context_.own, step.queued->mark.at, context_.request_deadline());
    if (!seen) co_return outcome_of(seen.error());
    const auto& schemas = seen.value();
    const auto primary = routing::other(context_.side);
    StepOutcome last;
    for (const auto& rows : step.item().rows) {
        if (step.stop->requested()) co_return StepOutcome{OutcomeKind::outage};
        const auto* table = schemas.from ? schemas.from->table(rows.keyspace, rows.table) : nullptr;
        // A batch over several scopes is pending for each of them, and each resyncs only its own tables.
        // A table that is left on the target may be somebody else's.
        const auto* known = table || !schemas.to ? table : schemas.to->table(rows.keyspace, rows.table);
        if (known != nullptr && !step.scope->scope.moves(*known, step.scope->tenant_column)) continue;
        if (schemas.lack(rows.keyspace, rows.table)) continue;
        // A failover can leave the only copy of a table on the shadow. Its resyncs would block the way back.
        if (table == nullptr && !context_.control.is_changing(primary, rows) && !stands_for_missing_write(*step.queued))
            continue;
        // Waiting would hold up every verify of the migration. FactFinder retries it when the definition changes.
        if (table != nullptr && !table->unreadable.empty())
            co_return StepOutcome{OutcomeKind::refused, std::string(kUnreadableTable) + table->unreadable};
        const auto& entry = step.item().entry;
        const auto fit = table != nullptr ? fit_of_key(*table, rows) : KeyFit::fits;
        // A client's DROP or TRUNCATE has removed the write, and has caused a resync of the whole table.
        if (fit != KeyFit::fits && context_.control.was_cleared_since(rows, entry.appended_at)) continue;
        if (fit != KeyFit::other_columns) {
            auto shape = shape_for_resync(schemas, step.scope->scope, step.scope->tenant_column, rows);
            if (!shape) co_return await_schema(rows, to_string(shape.error()));
            const Target target{step, rows, schemas, std::move(shape).value()};
            last = co_await (this->*run)(&target);
            if (last.kind == OutcomeKind::done) continue;
            if (fit == KeyFit::fits || last.kind != OutcomeKind::refused) break;
        }
        // The table was replaced past the proxy. A stale schema may have encoded the key of a write to the new table.
        last = {};
        if (run != &Resyncer::compare_rows) continue;
        const Rows whole{rows.keyspace, rows.table, {}};
        const auto appended = co_await append_resync(&context_.journal, context_.stream(), entry.scope, whole);
        if (!appended) co_return outcome_of_append(appended);
    }
    co_return last;
}

Task<StepOutcome> Resyncer::finish_paxos(const Target* target) {
    Resync resync(pair_of(target->step), basic_options());
    const auto finished = co_await resync.finish_conditional(target->shape, target->rows, *target->step.stop);
    co_return finished ? StepOutcome{} : outcome_on(target->rows, finished.error());
}

/// A counter update of unknown outcome may lie in the buffer of a frozen node. Once every replica has responded, it
/// arrives within ReplayOptions::counter_quiet or never.
Task<StepOutcome> Resyncer::probe(const Target* target) {
    const auto& rows = target->rows;
    const auto& shape = *target->shape;
    const auto range = rows.range.value_or(TokenRange{});
    const bool is_range = rows.partition_key.empty();
    const auto text =
        is_range ? shape.select_range(range, ElementTimes::hidden, {}) : shape.select_partition(ElementTimes::hidden);
    const auto values = is_range ? shape.range_values(range) : shape.key_values(rows.partition_key, {});
    for (const auto* session : {&context_.other, &context_.own}) {
        cluster::QueryOptions read;
        read.consistency = cql::Consistency::all;
        read.page_size = 1;
        read.by = context_.request_deadline();
        auto response = co_await session->select(text, values, read);
        if (!response && rules_out_all(response.error())) {
            read.consistency = cql::Consistency::local_quorum;
            response = co_await session->select(text, values, read);
        }
        if (!response) co_return outcome_on(rows, response.error());
    }
    target->step.queued->is_probed = true;
    co_return StepOutcome{.delay = context_.options.counter_quiet};
}

bool Resyncer::has_unacknowledged(const Item& item, const Rows& rows) const {
    const ItemIndex::Filter has_own_resync = [&](const Item& other) {
        return !other.is_statement() || &other == &item;
    };
    return item.is_unacknowledged ||
           queue_.writes().find(ItemIndex::Group::unacknowledged, item.scope(), rows, has_own_resync) != nullptr;
}

/// A pending write explains what differs in its own partition. A range may also hold values of other origin, and so may
/// the former primary after a failover. A repair saves those.
void Resyncer::choose_undo(const Target& target, WorkOptions& work) {
    const auto& item = target.step.item();
    const auto& rows = target.rows;
    const bool has_spilled = context_.journal.spilled(context_.stream(), item.entry.scope).tagged.has_value();
    const auto same_rows = queue_.writes().with_same_rows(item);
    const auto any_has = [&same_rows](journal::Tags tags, journal::Tags without) {
        return std::ranges::any_of(same_rows, [=](const Item* one) { return one->has(tags) && !one->has(without); });
    };
    const bool follows_failover =
        any_has(tag::kReversed, 0) || context_.evidence.at_risk->count(item.scope()) > 0 ||
        (has_spilled && context_.journal.owed_of(context_.stream(), item.entry.scope).tagged(tag::kReversed) > 0);
    const bool is_unexplained = target.step.scope->has_unexplained_values && !INJECT("sync.resync_without_undo");
    // A verify cannot always tell a lost write from a pending one.
    const bool was_held_back = target.step.queued->progress.held_back_at.has_value();
    const bool was_suspected = item.entry.appended_at <= target.step.scope->unexplained_until;
    const bool may_remove_only_copy = is_unexplained || was_held_back || was_suspected;
    if (!rows.partition_key.empty() && !follows_failover && !may_remove_only_copy) work.evidence.undo = nullptr;
    // Any other resync must not depend on the disk: it often stands for writes that a full disk could not take.
    work.requires_undo = may_remove_only_copy;
    // No write is known that accounts for a row which a range brings back.
    const bool may_undo_deletion = rows.partition_key.empty() && may_remove_only_copy;
    work.saves_additions = is_unexplained || may_undo_deletion;

    const bool may_have_failed = any_has(tag::kCompares, tag::kReversed) || has_unacknowledged(item, rows);
    // A TRUNCATE also removes values with a later timestamp, and reaches a shadow that missed it as this resync.
    const bool may_be_truncate =
        rows.partition_key.empty() && !rows.range && context_.control.was_emptied_since(rows, 0);
    const bool is_counter = target.shape->table().is_counter;
    work.includes_pending = [=, this, scope = item.scope()](const Rows& partition) {
        if (may_have_failed || may_be_truncate || !is_counter) return may_have_failed || may_be_truncate;
        queue_.refresh();
        const auto has_change = [](const Item& one) { return one.has(tag::kEffect | tag::kAtRisk); };
        return has_spilled || queue_.writes().find(ItemIndex::Group::resyncs, scope, partition, has_change) != nullptr;
    };
}

/// Clients are held meanwhile, so it looks at a bounded number of items.
ListTimes Resyncer::pending_list_times(routing::ScopeId scope, const Rows& partition) {
    const auto most = capacities().list_writes;
    queue_.refresh();
    const auto now = Shard::here().clock().wall_micros();
    const auto schema = context_.own.schema();
    ListTimes times;
    // A range also stands for the writes since it was appended. Spilled writes are not known.
    if (context_.journal.spilled(context_.stream(), scope.value()).tagged) times.otherwise(now);
    std::size_t seen = 0;
    queue_.writes().find(ItemIndex::Group::resyncs, scope, partition, [&](const Item& item) {
        times.otherwise(item.is_range() ? now : item.entry.appended_at);
        const auto queued = queue_.find(item);
        if (item.kind == Item::Kind::list_write && queued->progress.delivery == ItemProgress::Delivery::unsent) {
            auto statement = read_statement(context_.journal, item);
            const auto emptied = statement ? without_list_elements(std::move(statement).value(), schema.get())
                                           : Result<ListsEmptied>(fail(statement.error()));
            if (emptied) queued->list_times = emptied.value().times;  // Its own step reports an error.
        }
        times.merge(queued->list_times);
        return ++seen == most;
    });
    if (seen == most) count_exceeded(Capacity::list_writes);
    return times;
}

/// No SELECT shows when a key-only row ends. Before Cassandra 5.0, none shows when a list element was written.
void Resyncer::add_hidden_times(const Target& target, WorkOptions& work, Findings& findings) {
    const auto& item = target.step.item();
    const auto& clock = Shard::here().clock();
    const bool is_range = target.rows.partition_key.empty();
    // The elements of a range must lie above what the statements since then have deleted.
    work.list_times.otherwise(is_range ? clock.wall_micros() : item.entry.appended_at);
    if (!is_range)
        work.further_list_times = [this, &target] {
            return pending_list_times(target.step.item().scope(), target.rows);
        };
    work.late_list_write = [this, scope = item.scope()](const Rows& row) {
        return context_.follow_ups.rows().late_list_write(context_.side, scope, row);
    };
    const auto own_expiry = key_only_expiry(*target.step.queued, target.rows);
    work.copied_side = context_.evidence.observations->copied_side(item.scope(), target.step.scope->shadow_since);
    work.key_only_expires = [this, is_range, own_expiry, &clock, &findings](const TableShape& shape,
                                                                            const RowKey& key) {
        const auto& table = shape.table();
        const auto expiry = is_range ? context_.ranges.ends().of(table.keyspace, table.name, key) : own_expiry;
        findings.expires_now |= expiry != 0 && expiry <= clock.wall_micros() / 1'000'000;
        return expiry;
    };
}

bool Resyncer::is_undecided(const Item& item, const Rows& partition) {
    queue_.refresh();
    const ItemIndex::Filter may_reach_primary = [this](const Item& other) {
        const auto& progress = queue_.find(other)->progress;
        return other.is_statement() && progress.delivery == ItemProgress::Delivery::unsent &&
               progress.stage == ItemProgress::Stage::unclaimed;
    };
    if (queue_.writes().find(ItemIndex::Group::unacknowledged, item.scope(), partition, may_reach_primary)) return true;
    // Spilled statements may wait for the room of this one.
    return !item.is_statement() && context_.journal.spilled(context_.stream(), item.entry.scope).untagged.has_value();
}

Task<StepOutcome> Resyncer::compare_rows(const Target* target) {
    auto& queued = *target->step.queued;
    const auto& rows = target->rows;
    const bool is_counter = target->shape->table().is_counter;
    // The table was not known to be a counter table when the resync began.
    if (is_counter && !queued.is_probed && !queued.progress.is_provisional)
        co_return StepOutcome{OutcomeKind::not_yet, {}, context_.options.retry.first_pause};
    Findings findings;
    AllReplicas replicas(replicas_away_until_);
    auto work = basic_options();
    choose_undo(*target, work);
    add_hidden_times(*target, work, findings);
    work.is_undecided = [&](const Rows& partition) {
        const bool found = is_undecided(*queued.item, partition);
        findings.awaits_primary |= found;
        return found;
    };
    if (is_counter) {
        work.read_consistency = cql::Consistency::all;
        work.counted_replicas = &replicas;
    } else if (rows.first_read) {
        work.all_replicas = &replicas;
        // After a TRUNCATE, a hint may have restored a row on one replica of the shadow.
        if (rows.partition_key.empty() && context_.own.is_scylla()) work.read_consistency = cql::Consistency::all;
    }
    if (queued.item->is_range() && !queued.checkpoint) queued.checkpoint = std::make_shared<Checkpoint>();
    Resync resync(pair_of(target->step), std::move(work),
                  {.scanner = context_.scanner, .checkpoint = queued.checkpoint});
    const auto losses_version = context_.evidence.losses->changed().version();
    if (rows.partition_key.empty()) {
        const auto sent =
            co_await resync.send_inserts(target->shape, rows, &context_.ranges.ends(), *target->step.stop);
        if (!sent) co_return outcome_on(rows, sent.error());
    }
    const auto result = co_await resync.run(target->shape, rows, *target->step.stop);

    auto outcome = co_await judge(target, &result, findings);
    outcome.losses_version = losses_version;
    const bool is_half_done = resync.is_half_done() || (is_counter && result && result.value().unknown_fate > 0);
    if (is_half_done && outcome.kind != OutcomeKind::refused) co_await keep_at_risk(target);
    if (!is_counter && (resync.is_half_done() || (result && result.value().statements > 0)))
        co_await resync_partition(target);
    if (outcome.kind != OutcomeKind::done) co_return outcome;
    if (!replicas.answered()) co_await await_replica(target);
    mismatches_.erase({rows.keyspace, rows.table});
    ++resyncs_;
    co_return outcome;
}

Task<StepOutcome> Resyncer::judge(const Target* target, const Result<Report>* result, Findings findings) {
    const auto& rows = target->rows;
    const bool is_refused =
        *result ? result->value().refused > 0 : outcome_of(result->error()).kind >= OutcomeKind::unclear;
    if (is_refused) {
        // The table may have changed meanwhile.
        const auto present = co_await Schemas::anew(context_.other, context_.own);
        if (!present) co_return outcome_of(present.error());
        if (!present.value().same_table(target->schemas, rows.keyspace, rows.table))
            co_return StepOutcome{OutcomeKind::schema_differs};
    }
    if (!*result && is_expired_hold(result->error())) {
        // The clusters are well, so the pause does not grow. A switch may be waiting for these rows.
        log_.limited(hold_limit_, Shard::here().now())
            .warn("rows stay pending: their slow writes or their repair take longer than background.max-hold",
                  {kv("table", rows.keyspace + "." + rows.table)});
        co_return StepOutcome{OutcomeKind::not_yet, to_string(result->error()), Seconds(1)};
    }
    if (!*result) co_return outcome_on(rows, result->error());
    const auto& report = result->value();
    rows_read_ += report.rows;
    if (report.unknown_fate > 0) co_return StepOutcome{OutcomeKind::outage, "the shadow did not confirm a repair"};
    if (report.refused > 0) {
        auto why = describe_refusals(rows, report);
        co_return cql::reports_unknown_name(why) ? await_schema(rows, why) : StepOutcome{OutcomeKind::refused, why};
    }
    if (may_renew_marker(target->shape->table(), report, *context_.evidence.observations)) {
        auto renewed = co_await renew_markers(target);
        if (renewed.kind != OutcomeKind::done) co_return renewed;
    }
    if (report.repaired >= report.differences) co_return StepOutcome{};
    if (findings.awaits_primary || findings.expires_now)
        co_return StepOutcome{OutcomeKind::not_yet, {}, 2 * context_.options.retry.first_pause};
    // The shadow may have a tombstone from a clock that is ahead. No repair wins until that time has passed.
    const auto now = Shard::here().clock().wall_micros();
    const Micros ahead(target->step.item().entry.appended_at + context_.evidence.floors->lead(now) - now);
    if (ahead > Micros(0)) co_return StepOutcome{OutcomeKind::not_yet, {}, std::min<Nanos>(ahead, Seconds(1))};
    // The row was written again meanwhile, or has a timestamp that no write can lower.
    co_return outcome_of(Error(Errc::conflict, "differences remain after the repair"));
}

/// A resync has replaced a statement, and has found a key-only row that the statement may have INSERTed again.
Task<StepOutcome> Resyncer::renew_markers(const Target* target) {
    auto& queued = *target->step.queued;
    const auto& item = *queued.item;
    auto& progress = queued.progress;
    if (progress.delivery == ItemProgress::Delivery::refused)
        co_return StepOutcome{OutcomeKind::refused, progress.error};
    const bool is_unsent = (item.kind == Item::Kind::mutation || item.kind == Item::Kind::list_write) &&
                           progress.delivery == ItemProgress::Delivery::unsent;
    if (!is_unsent || progress.renews_marker || queued.has_split_inserts) co_return StepOutcome{};
    const auto payload = context_.journal.read(item.id());
    if (!payload) co_return outcome_of(payload.error());
    auto* observations = context_.evidence.observations.get();
    const auto inserts = find_key_only_inserts(payload.value(), *target->schemas.from, *observations);
    progress.renews_marker = inserts.is_whole_write;
    if (progress.renews_marker) co_return StepOutcome{OutcomeKind::not_yet};
    // The other statements of the batch could restore deleted data, so the INSERTs go on alone.
    const auto split = co_await append_key_only_inserts(&context_.journal, item.entry, &inserts, observations);
    queued.has_split_inserts = split.has_value();
    co_return split ? StepOutcome{} : StepOutcome{OutcomeKind::outage, to_string(split.error())};
}

/// The replica may have a write that the others lack.
Task<void> Resyncer::await_replica(const Target* target) {
    const auto& item = target->step.item();
    const auto& rows = target->rows;
    log_.limited(replica_limit_, Shard::here().now())
        .warn("a replica of the primary did not respond; rows were resynced from the other replicas",
              {kv("table", rows.keyspace + "." + rows.table)});
    auto terms = context_.follow_ups.terms();
    terms.is_unawaited = true;
    std::optional<std::int64_t> give_up_at;
    for (const auto* other : queue_.follow_ups().with_same_rows(item)) {
        if (other->due > target->step.queued->mark.at) co_return;  // That one comes later anyway.
        give_up_at = std::max(give_up_at.value_or(0), other->terms.give_up_at);
    }
    if (!give_up_at && !target->shape->table().is_counter) co_return;
    terms.give_up_at = give_up_at.value_or(terms.give_up_at);
    if (Shard::here().clock().wall_micros() < terms.give_up_at)
        co_await context_.follow_ups.add(context_.side, item.scope(), terms, rows, item.footprint);
}

/// An interrupted resync may leave a part of a failed write on the shadow, or the repair of a counter on its way there.
/// This entry keeps the rows at risk until a resync has finished.
Task<void> Resyncer::keep_at_risk(const Target* target) {
    auto& queued = *target->step.queued;
    const auto& item = *queued.item;
    // The entry of any other counter resync is pending already, and so delays a switch.
    const bool is_needed =
        target->shape->table().is_counter ? item.kind == Item::Kind::follow_up : has_unacknowledged(item, target->rows);
    if (queued.is_half_done || !is_needed) co_return;
    const auto appended = co_await append_at_risk(&context_.journal, context_.stream(), item.entry.scope, target->rows);
    queued.is_half_done = appended.has_value();
    if (!appended)
        log_.limited(journal_limit_, Shard::here().now())
            .warn("cannot mark the rows of an interrupted resync as at risk", {kv("error", appended.error())});
}

/// A crash can leave a write of several rows on one cluster, and the resync of one row then copies a part of it. Its
/// partition is therefore resynced too, until the verify after the crash.
Task<void> Resyncer::resync_partition(const Target* target) {
    constexpr std::size_t kMaxRemembered = 20'000;
    const auto& row = target->rows;
    const auto scope = target->step.item().scope();
    const auto crashed_at = target->step.scope->crashed_at;
    if (crashed_at == 0 || row.clustering.empty()) co_return;
    if (partitions_since_crash_.size() >= kMaxRemembered) partitions_since_crash_.clear();
    const Rows partition{row.keyspace, row.table, row.partition_key};
    if (!partitions_since_crash_.emplace(scope, crashed_at, partition).second) co_return;
    const auto appended = co_await append_resync(&context_.journal, context_.stream(), scope.value(), partition);
    if (appended) co_return;
    partitions_since_crash_.erase({scope, crashed_at, partition});
    log_.limited(journal_limit_, Shard::here().now())
        .warn("cannot request the resync of a partition; the verify after the crash repairs it",
              {kv("error", appended.error())});
}

Task<StepOutcome> Resyncer::reverse(RunningStep step) {
    const auto& item = step.item();
    const auto other_stream = write_stream(routing::other(context_.side));
    if (item.is_range()) context_.ranges.begins(context_.stream(), item.scope(), item.rows.front());
    for (const auto& rows : item.rows) {
        const auto payload =
            encode_reversed(rows, item.is_unacknowledged ? item.entry.appended_at : 0, item.footprint.reversed());
        const auto entry = co_await append_released(&context_.journal, other_stream, item.entry.scope, payload);
        if (!entry) co_return outcome_of_append(entry);
    }
    co_return StepOutcome{};
}

Task<StepOutcome> Resyncer::requeue(RunningStep step) {
    const auto& item = step.item();
    const auto entry = co_await append_resync(&context_.journal, context_.stream(), item.entry.scope, item.rows.front(),
                                              item.footprint);
    co_return outcome_of_append(entry);
}

Task<StepOutcome> Resyncer::add_follow_up(RunningStep step) {
    const auto terms = context_.follow_ups.terms();
    for (const auto& rows : step.item().rows)
        co_await context_.follow_ups.add(context_.side, step.item().scope(), terms, rows, step.item().footprint);
    co_return StepOutcome{};
}

}  // namespace penumbra::sync
