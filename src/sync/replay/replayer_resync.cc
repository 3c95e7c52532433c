#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "cql/protocol/error_phrases.h"
#include "cql/types/token.h"
#include "sync/io/requester.h"
#include "sync/pending/at_risk_log.h"
#include "sync/pending/effect.h"
#include "sync/pending/range_orders.h"
#include "sync/replay/replayer_state.h"
#include "sync/rows/table_shape.h"

namespace penumbra::sync {

namespace {

/// Whether the entry may be for a write that failed on the primary, and that the shadow applied.
bool may_be_failed_write(const Owed& write, journal::Tags tags) {
    if (const auto* statement = std::get_if<OwedStatement>(&write)) return statement->for_both;
    return (tags & (tag::kCompares | tag::kReversed)) == tag::kCompares;
}

}  // namespace

Outcome Replayer::State::wait_for_schema(const Job& job, const OwedResync& order, const Error& error) {
    const auto now = Shard::here().now();
    const auto to = options.stream == 1 ? routing::Side::target : routing::Side::source;
    const bool will_come = options.owes_schema && options.owes_schema(to, order.keyspace, order.table);
    auto& table_since = mismatched_since.try_emplace({order.keyspace, order.table}, now).first->second;
    if (will_come) table_since = now;
    bool for_good = false;
    for (const auto id : job.entries) {
        auto& since = tries[id].schema_unlike_since;
        if (!since || will_come) since = table_since;
        for_good = now - *since >= options.schema_patience || for_good;
    }
    if (for_good) {
        for (const auto id : job.entries) put_aside(id, to_string(error));
        return Outcome::set_aside;
    }
    std::uint64_t dropped = 0;
    if (schema_limit.pass(now, dropped)) {
        log.info("resync paused until both clusters have the same schema",
                 {kv("error", to_string(error)), kv("dropped", dropped)});
    }
    return Outcome::again;
}

Outcome Replayer::State::judge_resync(const Job& job, const OwedResync& order, const Error& error) {
    const bool lacks_schema = error.code == Errc::server && cql::reports_unknown_name(error.what);
    return lacks_schema && !job.stop->requested() ? wait_for_schema(job, order, error) : judge(job, error);
}

std::optional<Checkpoint::Tables> Replayer::State::progress_of(journal::EntryId id) const {
    const auto found = tries.find(id);
    if (found == tries.end() || !found->second.checkpoint) return std::nullopt;
    auto tables = found->second.checkpoint->tables();
    std::erase_if(tables, [](const auto& one) { return one.second.done.empty() && one.second.last_rows.empty(); });
    return tables.empty() ? std::nullopt : std::optional(std::move(tables));
}

void Replayer::State::load_checkpoints() {
    if (options.records == nullptr) return;
    for (auto& [id, tables] : checkpoints.emplace(journal, options.stream, *options.records).load())
        tries[id].checkpoint = std::make_shared<Checkpoint>(std::move(tables));
}

Task<void> Replayer::State::store_checkpoints() {
    next_checkpoint = Shard::here().now() + Seconds(2);
    if (!checkpoints) co_return;
    ResyncCheckpoints::ByOrder all;
    for (const auto& [id, tried] : tries) {
        if (auto progress = progress_of(id)) all.emplace(id, std::move(*progress));
    }
    co_await checkpoints->store(std::move(all));
}

Task<bool> Replayer::State::append_to_ranges(routing::ScopeId scope, const OwedResync* order) {
    std::optional<RingSlice> slice;
    if (!order->partition_key.empty()) {
        slice = slice_of(cql::murmur3_token(order->partition_key));
    } else if (order->range) {
        slice = slice_at(*order->range);
    }
    if (order->expires != 0) {
        const auto now = Shard::here().clock().wall_micros() / 1'000'000;
        options.range_orders->ends().add(*order, KeyOnlyEnds::Sure::no, now);
    }
    const OneShot<bool> done;
    options.range_orders->order(options.stream, scope, order->keyspace, order->table, slice,
                                [done](Status durable) { done.set(durable.has_value()); });
    const bool durable = co_await done;
    co_return durable;
}

bool Replayer::State::has_unacknowledged(const Job& job) const {
    return std::ranges::any_of(job.entries, [&](journal::EntryId id) {
        const auto payload = journal.read(id);
        if (!payload) return false;  // a cancel has removed it
        const auto effect = decode_effect(payload.value());
        return effect && is_unacknowledged(job.work, effect.value());
    });
}

Task<Outcome> Replayer::State::turn_round(const Job* job, const OwedResync* order) {
    auto payload = encode_reversed(*order, has_unacknowledged(*job) ? job->appended_at : 0);
    const auto durable = co_await append_released(&journal, options.stream ^ 1, job->scope.value(), std::move(payload));
    co_return durable ? Outcome::settled : Outcome::again;
}

Task<void> Replayer::State::mark_half_done(const Job* job, const OwedResync* order) {
    const auto first = job->entries.front();
    if (tries[first].is_half_done || !has_unacknowledged(*job) || INJECT("sync.forget_half_resync")) co_return;
    Bytes request;
    encode_owed_resync(*order, request);
    Bytes payload;
    encode_with_effect(request, {Effect::State::delivered, next_effect_sequence(), {{.row = *order}}}, payload);
    const auto appended = co_await append_released(&journal, options.stream, job->scope.value(), std::move(payload));
    tries[first].is_half_done = appended.has_value();
    if (!appended)
        log.warn("cannot mark the rows of an interrupted resync as at risk", {kv("error", appended.error())});
}

Task<void> Replayer::State::follow_with_partition(routing::ScopeId scope, std::int64_t crashed_at,
                                                  const OwedResync* row) {
    constexpr std::size_t kMaxRemembered = 20'000;
    if (crashed_at == 0 || row->clustering.empty() || INJECT("sync.copy_half_a_crashed_write")) co_return;
    if (followed_partitions.size() >= kMaxRemembered) followed_partitions.clear();
    const OwedResync partition{row->keyspace, row->table, row->partition_key};
    if (!followed_partitions.emplace(scope, crashed_at, partition).second) co_return;
    const auto appended = co_await append_resync(&journal, options.stream, scope.value(), partition);
    if (appended) co_return;
    followed_partitions.erase({scope, crashed_at, partition});
    std::uint64_t dropped = 0;
    if (refusal_limit.pass(Shard::here().now(), dropped)) {
        log.warn("cannot request the resync of a partition; the verify after the crash repairs it",
                 {kv("error", appended.error()), kv("dropped", dropped)});
    }
}

bool Replayer::State::has_statements(routing::ScopeId scope) const {
    const auto pending = journal.owed_of(options.stream, scope.value());
    return pending.on_disk > pending.tagged(tag::kResync);
}

bool Replayer::State::await_statements(const Job& job, const OwedResync& rows, std::optional<journal::EntryId> until,
                                       OwedLookup::Which which) {
    const auto indexed = lookup.update(job.scope);
    // A refused statement is resynced instead. Were it to wait for younger ones, two could wait for each other.
    // One that the primary has yet to get waits for nothing.
    const bool is_any = which == OwedLookup::Which::any;
    if (is_any && std::holds_alternative<OwedStatement>(job.work))
        until = journal::EntryId(job.entries.front().value() - 1);
    const auto newest = std::min(until.value_or(indexed.newest), indexed.newest);
    auto ids = lookup.statements(job.scope, rows, newest, which);
    if (!is_any) std::erase_if(ids, [this](auto id) { return tries.contains(id) && tries[id].is_resynced; });
    if (awaited.size() < kMostWaiting) awaited.insert(ids.begin(), ids.end());
    return !ids.empty() || indexed.through < newest;
}

bool Replayer::State::awaits_statements(const Job& job, const OwedResync& order) {
    if (!has_statements(job.scope) || INJECT("sync.orders_overtake")) return false;
    // This resync replaces no write. With a wait, the retried writes of a partition would settle one by one.
    if (tries[job.entries.front()].is_delivered) return false;
    // What was under way when the order was made has ended: it is owed by now, or on the shadow.
    const auto newest = lookup.update(job.scope).newest;
    journal::EntryId until;
    for (const auto id : job.entries) {
        auto& known = tries[id].statements_until;
        if (!known) known = newest;
        until = std::max(until, *known);
    }
    const bool waits = await_statements(job, order, until, OwedLookup::Which::any);
    if (!waits && !job.postponed.empty()) {
        for (const auto id : job.postponed) tries[id].statements_until = newest;
        await_statements(job, order, newest, OwedLookup::Which::any);
    }
    return waits;
}

Task<bool> Replayer::State::append_somewhere(routing::ScopeId scope, const OwedResync* order) {
    // Orders for ranges have room of their own, and one stands for many.
    // Any other range would become an order for the whole table there.
    if (options.range_orders == nullptr || !order->partition_key.empty() ||
        (order->range && !slice_at(*order->range))) {
        const auto appended = co_await append_resync(&journal, options.stream, scope.value(), *order);
        if (appended || options.range_orders == nullptr) co_return appended.has_value();
    }
    const bool durable = co_await append_to_ranges(scope, order);
    co_return durable;
}

Task<Result<Report>> Replayer::State::run_resync(const Job* job, Resync* resync, ShapePtr shape,
                                                 const OwedResync* order) {
    constexpr int kResyncRoundTrips = 4;
    const bool is_row = !order->partition_key.empty() && order->clustering.size() == shape->clustering().size();
    auto& shard = Shard::here();
    const auto detach = [this, job, order] {
        if (!is_range(job->work) && detached.size() >= kMaxDetached) return;
        detached.emplace(job, *order);
        job->frees_lane.set(Unit{});
    };
    std::optional<TimerId> timer;
    if (!is_row) timer = shard.call_in(options.detach_after + kResyncRoundTrips * pacer().round_trip(), detach);
    auto report = co_await resync->run(std::move(shape), *order, *job->stop);
    if (timer) shard.cancel(*timer);
    co_return report;
}

Task<void> Replayer::State::owe_late_looks() {
    if (options.late == nullptr) co_return;
    const auto looks = options.late->due(options.stream, Shard::here().now());
    for (const auto& look : looks) {
        const bool durable = co_await append_somewhere(look.scope, &look.order);
        if (!durable) options.late->looked(look, LateWrites::Answered::not_all, Shard::here().now());
    }
}

Task<Result<Schemas>> Replayer::State::schemas_as_of(SteadyTime when) {
    return Schemas::as_of(other, owed, when, Deadline::in(Shard::here().clock(), options.request_timeout));
}

bool Replayer::State::is_counter(const OwedResync& order) const {
    const auto schema = owed.schema();
    const auto* table = schema ? schema->table(order.keyspace, order.table) : nullptr;
    return table != nullptr && table->is_counter;
}

Task<Outcome> Replayer::State::quiet(const Job* job, const OwedResync* order, const ReplayScope* scope) {
    const auto row = counter_row(job->scope, *order);
    switch (settling.next(row, Shard::here().now())) {
        case CounterSettling::Next::probe:
            break;
        case CounterSettling::Next::wait:
            co_return Outcome::waits;
        case CounterSettling::Next::count:
            co_return Outcome::settled;
    }
    const auto schema = owed.schema();
    const auto* table = schema ? schema->table(order->keyspace, order->table) : nullptr;
    auto made = table ? TableShape::make(*table, *table, scope->scope, scope->tenant_column)
                      : Result<ShapePtr>(fail(Errc::not_found, "no such table"));
    if (!made) co_return judge(*job, made.error());
    const auto shape = std::move(made.value());
    for (auto* session : {&other, &owed}) {
        cluster::QueryOptions read;
        read.consistency = cql::Consistency::all;
        read.page_size = 1;
        read.by = Deadline::in(Shard::here().clock(), options.request_timeout);
        const auto range = order->range.value_or(TokenRange{});
        const bool whole = order->partition_key.empty();
        auto text = whole ? shape->select_range(range, ElementTimes::hidden, {})
                          : shape->select_partition(ElementTimes::hidden);
        auto values = whole ? shape->range_values(range) : shape->key_values(order->partition_key, {});
        auto answered = co_await session->select(text, values, read);
        if (!answered && rules_out_all(answered.error())) {
            read.consistency = cql::Consistency::local_quorum;
            answered = co_await session->select(std::move(text), std::move(values), read);
        }
        if (answered) continue;
        if (is_stopping(answered.error()) || classify(answered.error()) != Failure::passing)
            co_return judge_resync(*job, *order, answered.error());
        settling.unanswered(row, Shard::here().now());
        co_return Outcome::waits;
    }
    settling.answered(row, Shard::here().now(), job->entries);
    co_return Outcome::waits;
}

void Replayer::State::tell_of_missing_replica(const OwedResync& order) {
    std::uint64_t dropped = 0;
    if (!replicas_limit.pass(Shard::here().now(), dropped)) return;
    log.warn("a replica of the primary did not respond; rows were resynced from the other replicas",
             {kv("table", order.keyspace + "." + order.table), kv("more", dropped)});
}

std::int64_t Replayer::State::expiry_of(const Job& job, const OwedResync& order) {
    constexpr Nanos kRevived = Seconds(3);
    const auto now = Shard::here().clock().wall_micros() / 1'000'000;
    if (order.expires == 0 || order.expires > now) return order.expires;
    auto& since = tries[job.entries.front()].overdue_since;
    if (!since) since = Shard::here().now();
    return Shard::here().now() - *since < kRevived ? now : 0;
}

bool Replayer::State::stands_for_missing_write(const Job& job) {
    if (const auto* statement = std::get_if<OwedStatement>(&job.work))
        return !statement->for_both && !tries[job.entries.front()].is_delivered;
    return (job.tags & (tag::kReversed | tag::kEffect)) != tag::kReversed;
}

Task<Outcome> Replayer::State::resync(const Job* job, const OwedResync* order, ListTimes list_times) {
    if (job->stop->requested()) co_return Outcome::kept;
    const auto scope = options.scope_of ? options.scope_of(job->scope) : std::nullopt;
    if (!scope) {
        // Its migration was cancelled or completed: nobody wants it any more.
        co_return Outcome::settled;
    }
    const auto to = options.stream == 1 ? routing::Side::target : routing::Side::source;
    if (INJECT("sync.drop_resync")) co_return Outcome::settled;
    if (!scope->is_shadowed) {
        for (const auto id : job->entries)
            put_aside(id, "the write is not part of a shadowed migration, so the primary for its rows is unknown");
        co_return Outcome::set_aside;
    }
    // A batch over several scopes is pending for each of them, and each resyncs only its own rows.
    const auto known = other.schema();
    const auto* written = known ? known->table(order->keyspace, order->table) : nullptr;
    if (written && !scope->scope.moves(*written, scope->tenant_column)) co_return Outcome::settled;
    // The failover has to apply this entry: its cluster has become the primary while the job ran.
    if (options.is_failing_over && options.is_failing_over(job->scope)) co_return Outcome::again;
    if (scope->primary == to) {
        // Of a phase that is over: a switch waits until all such orders are carried out, but a crash offers those of a
        // segment that was not deleted once more. By now this cluster has writes that the other one has not, and
        // making it equal to that one would delete them. It is the other one that may have to be made equal to this:
        // after a forced switch, which leaves what it leaves.
        const auto turned = co_await turn_round(job, order);
        co_return turned;
    }
    const bool counts = is_counter(*order);
    if (counts) {
        const auto now = co_await quiet(job, order, &scope.value());
        if (now != Outcome::settled) co_return now;
    }
    Pair pair{other,
              owed,
              traffic,
              range_lock,
              job->scope,
              scope->scope,
              scope->tenant_column,
              options.stream == 1 ? routing::Side::source : routing::Side::target,
              scope->unknown_timestamp};
    WorkOptions work;
    work.evidence = options.evidence;
    // A pending write explains what differs in its own partition. A range may also hold values of other origin.
    // So may the former primary after a failover.
    const bool follows_failover =
        (job->tags & tag::kReversed) != 0 || (work.evidence.at_risk && work.evidence.at_risk->count(job->scope) > 0);
    const bool is_unexplained = scope->has_unexplained_values && !INJECT("sync.resync_without_undo");
    if (!order->partition_key.empty() && !follows_failover && !is_unexplained) work.evidence.undo = nullptr;
    work.attempts = 3;
    work.list_times = std::move(list_times);
    bool ends_now = false;
    work.key_only_expires = [&, expires = expiry_of(*job, *order)](const TableShape& shape, const RowKey& key) {
        const auto& table = shape.table();
        const bool has_ends = order->partition_key.empty() && options.range_orders != nullptr;
        const auto end = has_ends ? options.range_orders->ends().of(table.keyspace, table.name, key) : expires;
        ends_now |= end != 0 && end <= Shard::here().clock().wall_micros() / 1'000'000;
        return end;
    };
    if (!order->partition_key.empty()) {
        work.further_list_times = [this, scope = job->scope, order = *order] {
            const auto schema = owed.schema();
            return lookup.list_times(scope, order, schema.get());
        };
    } else {
        // An order for a range or table stands for writes since it was appended too. Below what they deleted, which may
        // be owed as statements that are still to be sent, their elements would not live.
        work.list_times.otherwise(Shard::here().clock().wall_micros());
    }
    if (options.late != nullptr) {
        work.late_list_write = [this, scope = job->scope](const OwedResync& row) {
            return options.late->newest_on_shadow({options.stream, scope, row});
        };
    }
    if (counts) work.read_consistency = cql::Consistency::all;
    const bool may_have_failed =
        work.evidence.undo && (may_be_failed_write(job->work, job->tags) || has_unacknowledged(*job));
    // A TRUNCATE also removes values with a later timestamp, and reaches a shadow that missed it as this resync.
    const bool may_be_truncate = order->partition_key.empty() && !order->range && options.was_emptied_since &&
                                 options.was_emptied_since(order->keyspace, order->table, 0) &&
                                 !INJECT("sync.undo_truncate");
    work.includes_pending = [this, job, counts, may_have_failed, may_be_truncate](const OwedResync& partition) {
        return may_have_failed || may_be_truncate || (counts && lookup.has_effects(job->scope, partition));
    };
    bool has_undecided = false;
    work.is_undecided = [&](const OwedResync& partition) {
        if (!has_statements(job->scope)) return false;
        const bool found = await_statements(*job, partition, std::nullopt, OwedLookup::Which::unconfirmed);
        has_undecided |= found;
        return found;
    };
    AllReplicas replicas(replicas_away_until);
    if (order->first_read && !counts) work.all_replicas = &replicas;
    if (counts) work.counted_replicas = &replicas;
    work.request_timeout = options.request_timeout;
    work.pacer = options.scanner->pacer();
    ScanOptions scan{.scanner = options.scanner};
    if (order->partition_key.empty() && std::holds_alternative<OwedResync>(job->work)) {
        // A newer entry for the same range has no checkpoint, so the scan starts over.
        auto& checkpoint = tries[job->entries.back()].checkpoint;
        if (!checkpoint) checkpoint = std::make_shared<Checkpoint>();
        scan.checkpoint = checkpoint;
    }
    Resync one(std::move(pair), std::move(work), std::move(scan));
    // A range also stands for later writes. A serial read and the quiet time of a counter must precede the drain.
    const bool shares_drain =
        !order->partition_key.empty() && !counts && !(order->first_read && cql::is_serial(*order->first_read));
    auto* const drain = shares_drain ? job->drain.get() : nullptr;
    if (drain) drain->begin(gate, traffic, job->scope, Deadline::in(Shard::here().clock(), options.request_timeout));
    // What was written may be in a column that was added a moment ago.
    auto seen = co_await schemas_as_of(job->seen_at);
    if (!seen) co_return judge(*job, seen.error());
    const auto schemas = std::move(seen.value());
    if (schemas.lack(order->keyspace, order->table)) {
        log.info("the table of a pending resync was dropped", {kv("table", order->keyspace + "." + order->table)});
        co_return Outcome::settled;
    }
    // A failover can leave the only copy of a table on the shadow. Its resyncs would block the way back.
    const bool primary_lacks_table =
        schemas.from && !schemas.from->table(order->keyspace, order->table) &&
        !(options.owes_schema && options.owes_schema(scope->primary, order->keyspace, order->table));
    if (primary_lacks_table && !stands_for_missing_write(*job)) co_return Outcome::settled;
    auto made = one.shape_of(schemas, order->keyspace, order->table);
    // Newer orders must not wait behind a turn that cannot end.
    if (!made) settling.ended(counter_row(job->scope, *order));
    if (!made) co_return wait_for_schema(*job, *order, made.error());
    mismatched_since.erase({order->keyspace, order->table});
    auto shape = std::move(made.value());
    auto ready = co_await one.ready(shape, *order, *job->stop, drain);
    if (!ready) co_return judge_resync(*job, *order, ready.error());
    if (job->stop->requested()) co_return Outcome::kept;
    // Counters and lists have no deletions that are not sent.
    if (!counts && job->lists.empty() && awaits_statements(*job, *order)) co_return Outcome::waits;
    auto done = co_await run_resync(job, &one, std::move(shape), order);
    const bool refused =
        done ? done.value().refused > 0 : !is_stopping(done.error()) && classify(done.error()) != Failure::passing;
    if (!refused && !counts && one.is_half_done()) co_await mark_half_done(job, order);
    if (!counts && (one.is_half_done() || (done && done.value().statements > 0)))
        co_await follow_with_partition(job->scope, scope->crashed_at, order);
    if (refused) {
        // Perhaps only in the words of a table that has changed meanwhile.
        auto seen_now = co_await Schemas::anew(other, owed);
        if (!seen_now) co_return judge(*job, seen_now.error());
        if (!seen_now.value().same_table(schemas, order->keyspace, order->table)) co_return Outcome::again;
    }
    if (counts) settling.ended(counter_row(job->scope, *order));
    if (!done) co_return judge_resync(*job, *order, done.error());
    const auto& report = done.value();
    rows_read += report.rows;
    // What was added may be there or not. Its order stays, and the counters are read again when it cannot come any
    // more.
    if (report.unknown_fate > 0) co_return Outcome::later;
    if (report.refused > 0) {
        auto why = fmt::format("{}.{}: {} values refused", order->keyspace, order->table, report.refused);
        for (const auto& sample : report.samples) {
            if (sample.kind != DifferenceKind::refused) continue;
            why += ": " + (sample.source.empty() ? sample.target : sample.source);
            break;
        }
        if (cql::reports_unknown_name(why)) co_return wait_for_schema(*job, *order, Error(Errc::conflict, why));
        for (const auto id : job->entries) put_aside(id, why);
        co_return Outcome::set_aside;
    }
    if ((has_undecided || ends_now) && report.repaired < report.differences) co_return Outcome::waits;
    // What differs after a repair under a hold was written again meanwhile, or is a time that cannot be lowered.
    if (report.repaired < report.differences)
        co_return judge(*job, Error(Errc::conflict, "differences remain after the repair"));
    if (!replicas.answered()) {
        tell_of_missing_replica(*order);
        if (counts && options.late)
            options.late->await_replica({options.stream, job->scope, *order}, Shard::here().now());
        if (options.late != nullptr)
            options.late->looked({options.stream, job->scope, *order}, LateWrites::Answered::not_all,
                                 Shard::here().now());
    }
    ++resyncs;
    co_return Outcome::settled;
}

}  // namespace penumbra::sync
