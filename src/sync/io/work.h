#pragma once

#include <functional>

#include "runtime/async.h"
#include "sync/io/options.h"
#include "sync/io/row_stream.h"
#include "sync/io/row_writer.h"
#include "sync/rows/report.h"

namespace penumbra::sync {

/// A timestamp is from the future if it is further ahead of the clock than this, in microseconds.
constexpr std::int64_t kMaxClockLead = Micros(Seconds(10)).count();

/// Everything that one run shares among its coroutines. Lives on the shard of the pair for as long as the run.
class Work {
  public:
    Work(Pair pair, WorkOptions options, StopSignal& stop);
    Work(const Work&) = delete;

    Pair pair;
    WorkOptions options;
    StopSignal& stop;
    Report report;
    Requester from;  ///< reads the primary
    RowWriter to;    ///< reads and repairs the shadow
    Requester& on(routing::Side side) { return side == pair.primary ? from : to; }
    /// How long a job may still wait, in all, to see whether rows that are their key alone end.
    Nanos patience_for_ends = Seconds(60);
    bool knows_counter_shards = true;  ///< until a server refuses the text: see plan_counter_shards()

    /// What a cluster could not give, whatever was asked for: its neighbours were read.
    struct Unread {
        routing::Side side = routing::Side::source;
        RowStream::Hole hole;
    };

    /// A job waits out an outage, and reports what it cannot read or write. Other work fails.
    bool is_job() const { return options.note != nullptr; }
    std::int64_t wall_micros() const { return Shard::here().clock().wall_micros(); }
    std::int64_t wall_seconds() const { return wall_micros() / 1'000'000; }
    Deadline soon() const { return Deadline::in(Shard::here().clock(), options.request_timeout); }

    /// True if a deletion since `read_at` may have lost its tombstone on the shadow. A write of what was read then may
    /// have restored the row. Servers count whole seconds.
    bool outlived_tombstones(const TableShape& shape, std::int64_t read_at) const {
        return Micros(wall_micros() - read_at) + Seconds(1) >= shape.tombstone_life();
    }

    /// The latest timestamp that a client's clock may give now. A later one is from the future.
    std::int64_t latest_clock() const {
        return wall_micros() + kMaxClockLead + options.evidence.floors->lead(wall_micros());
    }
    /// Call it before a write whose timestamp the primary does not have for that cell, or hides. See TimestampFloors.
    void raise_floor(const RowKey& key, std::int64_t timestamp = 0) const;
    /// Call it before the shadow gets a cell or row marker with a guessed timestamp. After a switch, a recent guess
    /// would silently win over the write of a client whose clock is behind.
    void note_guess(const RowKey& key, std::int64_t timestamp) const;
    /// Call it before the primary's cells are written to the shadow. See TimestampFloors::pass_stray().
    void pass_strays(const std::vector<KeyedWrite>& writes) const;

    /// Until both clusters have told their schema: after a restart one may be away.
    Task<Status> know_schemas();
    /// Call it between a read of the primary and a write of what was read. A job waits for LossGuard::is_checked(),
    /// unless it has a hold. Other work fails with held_back().
    Task<Status> await_check(ShapePtr shape, TokenRange range);
    /// A following await_check() then knows of every ALTER KEYSPACE before this call. It costs a request.
    Task<Status> see_primary_schema();
    /// See LossGuard for these two.
    Treatment limit_of(const TableShape& shape, const RowKey& key) const;
    bool holds_back(const OwedResync& row) const;
    /// LiveTraffic::settle, tried again while the proxy is busy; then WorkOptions::oldest_owed, for a while. It waits
    /// only for the writes of `rows`, which lie in `place`. Without them it waits for the whole scope.
    Task<Status> settle(PlacePtr place = {}, std::vector<OwedResync> rows = {});
    /// The first part of settle(), which waits for no pending write.
    Task<Status> settle_requests(PlacePtr place);
    /// Call it before the primary is read for a write, and keep the guard until the write has ended.
    [[nodiscard]] RangeLock::Guard lock_range(const TableShape& shape, const TokenRange& tokens) const;
    /// Before a comparison whose deletions are not repeated: after it, the shadow has what other work had read of these
    /// rows on the primary.
    Task<Status> await_readers(ShapePtr shape, TokenRange tokens);
    /// Runs `body` while writes to these partitions wait; nobody else does. Holds do not nest.
    Task<Status> under_hold(PlacePtr place, std::function<Task<Status>()> body);

  private:
    using Drain = Task<Status> (LiveTraffic::*)(routing::ScopeId, PlacePtr, Deadline);
    /// Repeats a settle or a hold that a switch or a slow request did not let happen. Nothing is held in between, so
    /// that costs nobody.
    Task<Status> drain(Drain call, PlacePtr place, WaitNote::Wait* wait);
    RangeLock::Range range_of(const TableShape& shape, const TokenRange& tokens) const;
    Task<void> owed_paid(std::vector<OwedResync> rows);
};

}  // namespace penumbra::sync
