#include "control/model/surroundings.h"

#include <algorithm>
#include <limits>
#include <optional>

#include "base/inject.h"
#include "control/model/shadow_state.h"
#include "sync/io/read_repair.h"
#include "sync/jobs/cleanup.h"
#include "sync/jobs/copy.h"
#include "sync/jobs/verify.h"
#include "sync/pending/effect.h"
#include "sync/rows/schema_check.h"
#include "sync/sample/rejected_rows.h"

namespace penumbra::control {

journal::Owed OwedWrites::of(routing::Side side, routing::ScopeId scope) const {
    auto owed = journal_.owed_of(sync::write_stream(side), scope.value());
    owed.entries += ranges_.unwritten(sync::write_stream(side), scope);
    return owed;
}
journal::Owed OwedWrites::total() const {
    auto owed = journal_.owed_total();
    owed.entries += ranges_.unwritten();
    return owed;
}
Task<Status> OwedWrites::resync_later(routing::Side side, routing::ScopeId scope, sync::OwedResync row) const {
    return sync::append_at_risk(&journal_, sync::write_stream(side), scope.value(), std::move(row));
}
sync::Drift OwedWrites::drift_of(routing::Side side, routing::ScopeId scope, const sync::OwedResync& row,
                                 sync::ColumnSet columns, std::int64_t written_at) const {
    // A TRUNCATE that the shadow has missed is pending as a resync of its table, and leaves higher counters there. It
    // explains no value that was written after it.
    const bool may_be_truncate = was_cleared_(row, written_at);
    const auto of_table = may_be_truncate ? sync::Drift::counter_ahead : sync::Drift::either_behind;
    if (ranges_.unwritten(sync::write_stream(side), scope) > 0) return of_table;
    return follow_ups_.rows().drift_of(side, scope, row, columns, of_table);
}

bool OwedWrites::has_spilled_statements(routing::Side side, routing::ScopeId scope) const {
    return journal_.spilled(sync::write_stream(side), scope.value()).untagged.has_value();
}
bool OwedWrites::has_pending(routing::Side side, routing::ScopeId scope, const sync::OwedResync& row,
                             std::int64_t appended_by) const {
    return ranges_.unwritten(sync::write_stream(side), scope) > 0 ||
           follow_ups_.rows().has_pending(side, scope, row, appended_by);
}
sync::Extent OwedWrites::rejected_rows(routing::Side shadow, routing::ScopeId scope) const {
    return sync::rejected_rows(journal_, shadow, scope);
}
void OwedWrites::forget(routing::Side side, routing::ScopeId scope) {
    journal_.forget(sync::write_stream(side), scope.value());
    ranges_.forget(scope);
    for (const auto shadow : routing::kSides) journal_.forget(sync::follow_up_stream(shadow), scope.value());
}

void OwedWrites::seal(routing::Side side, routing::ScopeId scope) {
    journal_.seal(sync::write_stream(side), scope.value());
}

void OwedWrites::forget(routing::ScopeId scope) {
    // A cluster may still apply what it did not confirm, and shadowing may begin again before that.
    const auto pending = of(routing::Side::target, scope);
    const bool has_statements = pending.on_disk > pending.tagged(sync::tag::kResync) + pending.set_aside;
    if (has_statements || pending.tagged(sync::tag::kAtRisk) > 0 || follow_ups_.uncertain_for(scope))
        follow_ups_.expect_unshadowed();
    // In this order: an order that a replay puts off meanwhile either finds that nothing is owed any more, or goes with
    // the rest.
    journal_.forget_scope(scope.value());
    ranges_.forget(scope);
}

namespace {

/// The observations that a job adds again if they still hold.
struct Recheck {
    std::shared_ptr<sync::Observations> observations = {};
    std::function<bool(const sync::Observation&)> matches = {};

    bool begin() const { return observations->begin_recheck(matches); }
};

template <class Job>
class MoverOf final : public Mover {
  public:
    template <class... Arguments>
    MoverOf(Recheck recheck, sync::Pair pair, Arguments... arguments)
        : recheck_(std::move(recheck)), job_(std::move(pair), std::move(arguments)...) {}
    Task<Result<sync::Report>> run(StopSignal& stop) override {
        auto report = co_await job_.run(stop);
        if (recheck_.observations && report && report.value().unread == 0 && report.value().refused == 0)
            recheck_.observations->end_recheck(recheck_.matches);
        co_return report;
    }
    sync::Progress snapshot() const override { return job_.snapshot(); }

  private:
    const Recheck recheck_;
    Job job_;
};

}  // namespace

std::optional<Nanos> awaits_unshadowed_write(const Migration& migration, const OwedWrites& owed) {
    const auto now = Shard::here().clock().wall_micros();
    const auto left = owed.follow_ups().window() - Micros(now - migration.shadow_since.value_or(now));
    return left > Nanos(0) ? std::min(std::optional(left), owed.follow_ups().unshadowed_for()) : std::nullopt;
}

bool has_journal_gaps(const OwedWrites& owed, routing::ScopeId scope, routing::Side shadow) {
    return owed.of(shadow, scope).tagged(sync::tag::kRange) > 0;
}

void ask_journal(const OwedWrites& owed, routing::ScopeId scope, routing::Side shadow, sync::WorkOptions& options) {
    auto& rows = owed.follow_ups().rows();
    options.oldest_owed = [&owed, shadow, scope] { return owed.of(shadow, scope).oldest_waiting_at; };
    options.owes_resync = std::bind_front(&sync::PendingRows::awaits_resync, &rows, shadow, scope);
    // Any spilled statement may be an unconfirmed write of the partition.
    options.is_undecided = [&owed, &rows, shadow, scope](const sync::OwedResync& partition) {
        return owed.has_spilled_statements(shadow, scope) || rows.awaits_resync(shadow, scope, partition);
    };
    options.has_pending = std::bind_front(&OwedWrites::has_pending, &owed, shadow, scope);
    options.has_unsent = std::bind_front(&sync::PendingRows::has_unsent, &rows, shadow, scope);
    options.pending_drift = std::bind_front(&OwedWrites::drift_of, &owed, shadow, scope);
    options.has_follow_up = [&rows, shadow, scope](const sync::OwedResync& row) {
        return rows.has_follow_up(shadow, scope, row) || rows.has_follow_up(routing::other(shadow), scope, row);
    };
    options.replayed = &owed.changed();
}

namespace {

/// The first job of a shadowing tells how the shadow gets its rows.
void note_origin(const MoverOrder& order, sync::WorkOptions& work) {
    using Kind = sync::Observation::Kind;
    const auto& migration = order.migration;
    const auto since = migration.shadow_since.value_or(0);
    auto& observations = *work.evidence.observations;
    const bool is_first_verify = migration.sync.is_partial && order.kind == JobKind::verify;
    if (migration.sync.is_partial && routing::primary_of(migration.phase) == routing::Side::target)
        observations.add({Kind::copied_to_source, {}, {}, {}, migration.id}, since);
    if (is_first_verify) observations.add({Kind::preloaded, {}, {}, {}, migration.id}, since);
    const bool follows_files =
        !migration.sync.is_partial && observations.holds_since(Kind::preloaded, migration.id, since);
    work.is_preloaded = order.kind == JobKind::copy ? follows_files : is_first_verify;
    const bool is_known = migration.sync.is_partial || migration.sync.full_verify || follows_files ||
                          migration.copy.state == CopyState::done;
    work.may_have_copied_primary =
        !is_known && observations.copied_side(migration.id, since) == routing::primary_of(migration.phase);
}

/// A copy from the start writes every element again, and reports again what stays unknown.
Recheck unknown_ttls_of(const Migration& migration, const sync::Evidence& evidence) {
    const auto shadow = routing::other(routing::primary_of(migration.phase));
    return {evidence.observations,
            [shadow, id = migration.id](const auto& one) { return one.scope == id && one.lacks_ttl_on(shadow); }};
}

/// A full verify finds those again that are still there.
Recheck future_cells_of(const Migration& migration, const sync::Evidence& evidence) {
    const auto kind = sync::Observation::future_cells_on(routing::primary_of(migration.phase));
    return {evidence.observations,
            [kind, id = migration.id](const auto& one) { return one.scope == id && one.kind == kind; }};
}

/// Returns the timestamp of a copy's guesses. The first copy goes below every client's clock. A later one has to win
/// over the earlier guesses.
WallMicros begin_guesses(const Migration& migration, const Recheck& earlier) {
    const bool has_earlier = earlier.begin();
    // A shadow that was not empty may have recent tombstones of an earlier attempt.
    const bool is_first =
        !has_earlier && migration.sync.is_partial && migration.sync.doubts.find({Doubt::Cause::unknown}) == nullptr;
    return unknown_timestamp(migration, is_first ? sync::TimestampFloors::kMostSkew : 0);
}

/// Whether the cluster with the originals of copied rows may have lost them. Their absence then shows no expiry.
bool may_have_lost_originals(const Migration& migration, routing::Side copied) {
    const bool are_on_shadow = copied == routing::primary_of(migration.phase);
    const auto loss = are_on_shadow ? Doubt::Cause::shadow_lost : Doubt::Cause::primary_lost;
    return std::ranges::any_of(migration.sync.doubts, [loss](const Doubt& one) {
        return one.cause == loss && !one.is_sample && one.is_of_old_rows;
    });
}

/// A shadow that has lost writes may have a key-only row from an earlier INSERT, with another TTL. The verify finds
/// such rows equal. So the markers of their table become guesses, and the search for expired rows lists them.
void doubt_markers(const Doubts& doubts, const sync::Pair& pair, const sync::Evidence& evidence) {
    using Kind = sync::Observation::Kind;
    const auto guessed = sync::Observation::guessed_markers_on(routing::other(pair.primary));
    const auto now = Shard::here().clock().wall_micros();
    auto& observations = *evidence.observations;
    const auto schema = pair.from.schema();
    // Only a new process lacks the schema, and it lists the rows in any case.
    if (!schema) return;
    for (const auto* table : sync::tables_in_scope(*schema, pair.scope, pair.tenant_column)) {
        const sync::Extent::TableName name(table->keyspace, table->name);
        const auto is_lost = [&name](const Doubt& one) {
            return one.cause == Doubt::Cause::shadow_lost && !one.is_sample && !one.rows.tokens_of(name).empty();
        };
        if (std::ranges::none_of(doubts, is_lost) ||
            !observations.contains({Kind::marker_ttl, table->keyspace, table->name}))
            continue;
        evidence.key_only_rows->set_unlisted(pair.scope_id, name, now);
        observations.add({Kind::key_only_rows, table->keyspace, table->name}, now);
        observations.add({guessed, table->keyspace, table->name, {}, pair.scope_id}, now);
    }
}

/// The same for a shadow with the originals. The copies on the primary have no TTL either, so no cluster may have it.
void doubt_originals(const Doubts& doubts, const sync::Pair& pair, const sync::Evidence& evidence) {
    const auto schema = pair.from.schema();
    if (!schema) return;
    for (const auto* table : sync::tables_in_scope(*schema, pair.scope, pair.tenant_column)) {
        const auto is_lost = [table](const Doubt& one) {
            return one.cause == Doubt::Cause::shadow_lost && !one.is_sample && one.is_of_old_rows &&
                   !one.rows.tokens_of({table->keyspace, table->name}).empty();
        };
        if (std::ranges::none_of(doubts, is_lost) ||
            !evidence.observations->holds_for(sync::Observation::guessed_markers_on(pair.primary), table->keyspace,
                                              table->name, pair.scope_id))
            continue;
        evidence.observations->add(
            {sync::Observation::Kind::guessed_markers_on_both, table->keyspace, table->name, {}, pair.scope_id},
            Shard::here().clock().wall_micros());
    }
}

/// The views of the cluster that had the rows first are as the application has always read them. A move therefore reads
/// them only after a loss.
sync::WantedViews wanted_views(const Migration& migration, bool is_shadow_copied) {
    const auto& record = migration.sync;
    sync::WantedViews views;
    views.are_all = !record.verifies_doubts_only && (is_shadow_copied || migration.purpose == Purpose::standby);
    for (const auto& doubt : record.doubts) {
        const bool is_of_first_copy = !record.full_verify && doubt.rows.is_all() && !doubt.is_of_replicas &&
                                      doubt.cause != Doubt::Cause::shadow_lost;
        if (doubt.precedes_verify && !doubt.leaves_shadow_whole() && !is_of_first_copy)
            views.lost = views.lost | doubt.rows;
    }
    return views;
}

/// Whether a read at ALL leaves the replicas of one of the tables as different as they were.
bool lacks_read_repair(const sync::Pair& pair) {
    const auto schema = pair.from.schema();
    const auto is_unrepaired = [](const cql::Table* table) { return !sync::repairs_on_read(*table); };
    return schema && std::ranges::any_of(sync::tables_in_scope(*schema, pair.scope, pair.tenant_column), is_unrepaired);
}

/// Jobs read every replica of the cluster with the original rows until a verify has proven the shadow. So does the
/// verify that lets the source go. Without read repair, a quorum would go on missing the rows that the shadow has got.
std::optional<sync::EveryReplica> every_replica_of(const MoverOrder& order, const sync::Pair& pair) {
    const auto& record = order.migration.sync;
    const bool is_proof = order.kind == JobKind::verify && order.sample == 1;
    const bool may_complete = is_proof && pair.primary == routing::Side::target && !record.verifies_doubts_only;
    auto side = record.unread_replicas;
    if (!side && may_complete) side = routing::Side::source;
    if (!side && lacks_read_repair(pair)) side = pair.primary;
    if (!side) return std::nullopt;
    const bool is_primary = side == pair.primary;
    auto every = sync::plan_every_replica(is_primary ? pair.from : pair.to, *side, pair.scope, pair.tenant_column);
    // An operator who has forced a change of the primary has given up the replica that is away.
    if (every) every->is_required = is_proof && is_primary && record.unread_replicas.has_value();
    return every;
}

}  // namespace

std::unique_ptr<Mover> make_sync_mover(const MoverOrder& order, const std::vector<MoverShard>& shards,
                                       sync::LiveTraffic& traffic, sync::RangeLock& range_lock, const OwedWrites& owed,
                                       sync::WorkOptions options, sync::ScanOptions scan) {
    const bool is_cleanup = order.kind == JobKind::cleanup;
    const auto authority = routing::primary_of(order.migration.phase);
    const auto primary = is_cleanup ? routing::other(authority) : authority;
    const bool forward = primary == routing::Side::source;
    std::vector<sync::Helper> helpers;
    for (const auto& one : shards) {
        helpers.push_back({one.shard, forward ? *one.source : *one.target, forward ? *one.target : *one.source});
        if (is_cleanup) helpers.back().to = helpers.back().from;  // it gets no session of the authority
    }
    const auto own = helpers.front();
    helpers.erase(helpers.begin());
    sync::Pair pair{own.from,
                    own.to,
                    traffic,
                    range_lock,
                    order.migration.id,
                    order.migration.scope,
                    order.tenant_column,
                    primary,
                    unknown_timestamp(order.migration),
                    all_read_since(order.migration)};
    const auto shadow = routing::other(primary);
    const auto id = order.migration.id;
    auto& pending = owed.follow_ups().rows();
    options.late_list_write = std::bind_front(&sync::PendingRows::late_list_write, &pending, shadow, id);
    options.resync_later = std::bind_front(&OwedWrites::resync_later, &owed, shadow, id);
    scan.helpers = std::move(helpers);
    scan.checkpoint = order.checkpoint;
    scan.pace = order.pace;
    scan.sample = order.sample;
    if (is_cleanup) scan.lessor = nullptr;
    const bool is_resumed = !order.checkpoint->tables().empty();
    if (!is_cleanup) note_origin(order, options);
    if (!is_cleanup) options.every_replica = every_replica_of(order, pair);
    if (options.may_have_copied_primary) scan.lessor = nullptr;  // A member would not know.
    const auto copied = options.evidence.observations->copied_side(id, order.migration.shadow_since.value_or(0));
    switch (order.kind) {
        case JobKind::copy: {
            options.owes_resync = std::bind_front(&sync::PendingRows::awaits_resync, &pending, shadow, id);
            options.has_gaps = [&owed, shadow, id] { return has_journal_gaps(owed, id, shadow); };
            options.repeats_copy = !order.migration.sync.is_partial;
            auto guesses = unknown_ttls_of(order.migration, options.evidence);
            if (!is_resumed) pair.unknown_timestamp = begin_guesses(order.migration, guesses);
            options.copied_side = copied;
            // Cells keep their timestamps, but a copy would overwrite the shadow's lists and counters.
            const bool only_adds = order.migration.sync.has_only_copy;
            if (only_adds) options.treatment = sync::Treatment::add;
            // A row that the shadow lacks may be one whose deletion the primary has lost.
            options.saves_additions = only_adds;
            if (options.is_preloaded || only_adds) scan.lessor = nullptr;  // A member would not know.
            return std::make_unique<MoverOf<sync::Copy>>(std::move(guesses), std::move(pair), std::move(options),
                                                         std::move(scan));
        }
        case JobKind::cleanup:
            return std::make_unique<MoverOf<sync::Cleanup>>(Recheck(), std::move(pair), std::move(options),
                                                            std::move(scan), order.started_at);
        case JobKind::verify: {
            if (order.sample == 1) scan.rows = rows_to_verify(order.migration);
            const bool is_full = order.sample >= 1 && scan.rows.is_all();
            auto cells = is_full ? future_cells_of(order.migration, options.evidence) : Recheck();
            if (is_full && !is_resumed) cells.begin();
            sync::VerifyOptions verify;
            verify.work = std::move(options);
            verify.work.on_difference = order.on_differences;
            verify.scan = std::move(scan);
            verify.interrupted_at = order.interrupted_at;
            ask_journal(owed, id, shadow, verify.work);
            const auto& sync = order.migration.sync;
            // The primary is read at ALL too, because one statement may have given both clusters empty replicas.
            if (order.sample == 1 && std::ranges::any_of(sync.doubts, &Doubt::is_of_replicas) &&
                !INJECT("control.prove_replicas_at_quorum")) {
                verify.work.read_consistency = cql::Consistency::all;
                verify.work.needs_shadow_replicas = true;
            }
            if (order.sample == 1) verify.views = wanted_views(order.migration, copied != primary);
            verify.work.switched_at = sync.switched_at;
            const bool has_only_copy = sync.has_only_copy || sync.is_primary_suspect();
            using enum sync::WorkOptions::Expiry;
            verify.work.expiry = has_only_copy ? on_primary : anywhere;
            if (!sync.is_unconfirmed && !may_have_lost_originals(order.migration, copied))
                verify.work.copied_side = copied;
            // The search lists only the copied side, and must not take a row's only copy for an expired one.
            if (copied != primary && !has_only_copy) doubt_markers(sync.doubts, pair, verify.work.evidence);
            if (copied == primary) doubt_originals(sync.doubts, pair, verify.work.evidence);
            // The target may have rows from an earlier attempt. The source had no rows of its own at the switch.
            verify.work.newer_since = forward && !has_only_copy ? order.migration.shadow_since.value_or(0)
                                                                : std::numeric_limits<std::int64_t>::min();
            verify.treatment_of = [record = sync, mandate = order.mandate,
                                   most = limit_for_clients(order.migration, order.mandate)](
                                      const sync::Extent::TableName& table, cql::Token token) {
                return std::min(most, treatment_of(record, mandate, table, token));
            };
            verify.work.saves_additions = true;
            verify.work.has_only_tombstones = has_only_copy;
            verify.repair = order.repair ? sync::Repair::yes : sync::Repair::no;
            return std::make_unique<MoverOf<sync::Verify>>(std::move(cells), std::move(pair), std::move(verify));
        }
    }
    return nullptr;
}

}  // namespace penumbra::control
