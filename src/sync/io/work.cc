#include "sync/io/work.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/inject.h"
#include "cql/types/token.h"

namespace penumbra::sync {

Work::Work(Pair p, WorkOptions o, StopSignal& s)
    : pair(std::move(p)),
      options(std::move(o)),
      stop(s),
      from(pair.from, pair.primary, options, stop, report),
      to(pair.to, WritePurpose::repair(pair.scope_id, routing::other(pair.primary)), options, stop, report) {
    from.ask(options.all_replicas);
    if (options.needs_shadow_replicas) to.require_all();
}

void Work::raise_floor(const RowKey& key, std::int64_t timestamp) const {
    auto& floors = *options.evidence.floors;
    const auto now = wall_micros();
    floors.raise(key.token, std::max(timestamp, now + floors.lead(now)), now);
}

void Work::note_guess(const RowKey& key, std::int64_t timestamp) const {
    const auto now = wall_micros();
    if (timestamp > now - TimestampFloors::kMostSkew)
        options.evidence.floors->add_stray(routing::other(pair.primary), key.token, timestamp, now);
}

void Work::pass_strays(const std::vector<KeyedWrite>& writes) const {
    const auto now = wall_micros();
    for (const auto& one : writes) {
        if (!one.write.ttl_at) continue;  // A deletion has none.
        options.evidence.floors->pass_stray(pair.primary, one.key.token, one.write.timestamp.value_or(0), now);
        if (one.write.timestamp == pair.unknown_timestamp) note_guess(one.key, pair.unknown_timestamp);
    }
}

Task<Status> Work::know_schemas() {
    WaitNote::Wait wait(options.note);
    const auto& changed = *options.evidence.clusters_changed;
    for (auto seen = changed.version(); !pair.from.schema() || !pair.to.schema(); seen = changed.version()) {
        if (stop.requested()) co_return fail(Errc::cancelled, "stopped");
        const auto away = pair.from.schema() ? routing::other(pair.primary) : pair.primary;
        wait.say(fmt::format("the schema of the {} is not loaded yet", routing::to_string(away)));
        co_await changed.wait(seen, Deadline::never(), &stop);
    }
    co_return ok();
}

Task<Status> Work::await_check(ShapePtr shape, TokenRange range) {
    WaitNote::Wait wait(options.note);
    const auto& losses = *options.evidence.losses;
    const auto is_checked = [&, &keyspace = shape->table().keyspace] {
        const auto schema = pair.from.schema();
        return losses.is_checked(pair.primary, keyspace, range) &&
               (!schema || losses.knows_replication(pair.primary, *schema, keyspace));
    };
    for (auto seen = losses.changed().version(); !is_checked(); seen = losses.changed().version()) {
        if (stop.requested()) co_return fail(Errc::cancelled, "stopped");
        if (!is_job() || options.under_hold) co_return fail(held_back(pair.primary));
        wait.say(fmt::format("the {} has not told yet whether it restarted", routing::to_string(pair.primary)));
        co_await losses.changed().wait(seen, Deadline::never(), &stop);
    }
    co_return ok();
}

Task<Status> Work::see_primary_schema() {
    WaitNote::Wait wait(options.note);
    for (const auto asked_at = Shard::here().now(); !stop.requested();) {
        const auto schema = co_await pair.from.schema_as_of(asked_at, soon());
        if (schema) co_return ok();
        if (!is_job() || classify(schema.error()) != Failure::passing) co_return fail(schema.error());
        wait.say(fmt::format("the {} does not respond: {}", routing::to_string(pair.primary), schema.error().what));
        co_await sleep(Millis(200), &stop);  // between attempts
    }
    co_return fail(Errc::cancelled, "stopped");
}

Treatment Work::limit_of(const TableShape& shape, const RowKey& key) const {
    return options.evidence.losses->limit_of(pair.scope_id, {shape.table().keyspace, shape.table().name}, key.token);
}

bool Work::holds_back(const OwedResync& row) const {
    const auto token = cql::murmur3_token(row.partition_key);
    return options.evidence.losses->holds_back(pair.scope_id, {row.keyspace, row.table}, token);
}

Task<Status> Work::drain(Drain call, PlacePtr place, WaitNote::Wait* wait) {
    for (std::size_t attempt = 1;; ++attempt) {
        if (stop.requested()) co_return fail(Errc::cancelled, "stopped");
        auto drained = co_await (pair.traffic.*call)(pair.scope_id, place, soon());
        if (drained) co_return drained;
        const bool waits_it_out = is_job() && classify(drained.error()) == Failure::passing;
        if (!waits_it_out && attempt >= options.attempts) co_return drained;
        if (attempt > 2) wait->say("client requests have not drained: " + drained.error().what);
        co_await sleep(Millis(100), &stop);  // between attempts
    }
}

Task<Status> Work::settle(PlacePtr place, std::vector<OwedResync> rows) {
    AWAIT_OK(settle_requests(std::move(place)));
    co_await owed_paid(std::move(rows));
    co_return ok();
}

Task<Status> Work::settle_requests(PlacePtr place) {
    WaitNote::Wait wait(options.note);
    co_return co_await drain(&LiveTraffic::settle, std::move(place), &wait);
}

RangeLock::Range Work::range_of(const TableShape& shape, const TokenRange& tokens) const {
    return {routing::other(pair.primary), pair.scope_id, shape.table().keyspace, shape.table().name, tokens};
}

RangeLock::Guard Work::lock_range(const TableShape& shape, const TokenRange& tokens) const {
    if (INJECT("sync.forget_range_lock")) return {};
    return pair.range_lock.lock_shared(range_of(shape, tokens));
}

Task<Status> Work::await_readers(ShapePtr shape, TokenRange tokens) {
    return pair.range_lock.wait_for_holders(range_of(*shape, tokens), soon(), &stop);
}

/// Waits for the writes that are pending now, for as long as the replay advances. The rows of spilled entries are not
/// known, so they would count as differences. A job waits without limit for the statements of `rows`, as it does for
/// any outage: a write at ALL stays pending while one replica is down, and a read at a quorum would report its row.
Task<void> Work::owed_paid(std::vector<OwedResync> rows) {
    if (!options.oldest_owed || !options.replayed) co_return;
    const auto mark = wall_micros();
    auto by = soon();
    const bool is_for_rows = !rows.empty() && options.has_pending;
    // A resync that is held back waits for the verify, so the verify must not wait for it.
    const auto is_awaited = [&](const OwedResync& row) {
        return options.has_unsent && holds_back(row) ? options.has_unsent(row, mark) : options.has_pending(row, mark);
    };
    const auto is_unsent = [&](const OwedResync& row) { return options.has_unsent(row, mark); };
    const bool awaits_statements = is_job() && options.has_unsent;
    WaitNote::Wait wait(options.note);
    for (std::int64_t reached = 0; !stop.requested();) {
        const auto seen = options.replayed->version();
        const auto oldest = options.oldest_owed();
        if (oldest == 0 || oldest > mark) co_return;
        while (is_for_rows && !rows.empty() && !is_awaited(rows.back())) rows.pop_back();
        if (is_for_rows && rows.empty()) co_return;
        if (oldest > reached) by = soon();
        reached = std::max(reached, oldest);
        if (by.passed(Shard::here().clock().now())) {
            if (!awaits_statements || std::ranges::none_of(rows, is_unsent)) co_return;
            wait.say(fmt::format("the {} does not accept the pending writes of some rows",
                                 routing::to_string(routing::other(pair.primary))));
            by = soon();
        }
        co_await options.replayed->wait(seen, by, &stop);
    }
}

Task<Status> Work::under_hold(PlacePtr place, std::function<Task<Status>()> body) {
    WaitNote::Wait wait(options.note);
    AWAIT_OK(drain(&LiveTraffic::hold, place, &wait));
    auto done = co_await body();
    co_await pair.traffic.release(pair.scope_id, place);
    co_return done;
}

}  // namespace penumbra::sync
