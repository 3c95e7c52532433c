#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <vector>

#include "base/clock.h"
#include "routing/phase.h"
#include "storage/write_memory.h"
#include "sync/evidence/written_tables.h"
#include "sync/guard/write_guard.h"

namespace penumbra::sync {

using storage::RecordedWrite;

/// What one cluster loses if it loses power.
struct UnsyncedWrites {
    /// One for each partition, ordered by scope. Those before `since` are witnesses: the cluster has synced them, so it
    /// lacks one only if it came back from older files.
    std::vector<RecordedWrite> writes;
    Moment since = 0;
    bool is_complete = false;  ///< otherwise only the WrittenTables are known

    bool is_witness(const RecordedWrite& write) const { return write.at < since; }
    /// Takes the writes that went to `side`, and keeps only the newest witnesses of each scope.
    void add(std::span<const RecordedWrite> more, routing::Side side);
};

/// The partitions that clients, the replay and jobs have written lately. They are all that a crash of this process, or
/// a power loss of a cluster, can harm. A write whose token is not known has kMinToken, and stands for its table.
class RecentWrites {
  public:
    /// Cassandra and ScyllaDB sync their commit log every 10 s. The rest is for a slow disk.
    static constexpr Moment kWindow = 30;
    /// The sizes of the rings: 32 MiB for the clients, which is a window of 65,000 writes a second.
    static std::vector<std::uint32_t> ring_limits(std::size_t shards);
    static std::uint8_t bit_of(routing::Side side) { return side == routing::Side::source ? 1 : 2; }

    /// The first ring is for background work.
    RecentWrites(std::unique_ptr<storage::WriteMemory> memory, const Clock& clock);

    // Any thread.
    /// Once for each shard.
    storage::WriteRing& add_shard();
    Moment moment_of(SteadyTime time) const {
        const auto seconds = std::max<std::int64_t>((time - started_at_) / Seconds(1), 0) + kStart;
        return static_cast<Moment>(std::min<std::int64_t>(seconds, RecordedWrite::kLastMoment));
    }
    Moment now() const { return moment_of(clock_.now()); }
    /// For background work, before it writes. A copy or repair counts for both sides, because the primary may not have
    /// synced what was read there.
    void note(routing::ScopeId scope, std::span<const WrittenRow> rows, std::uint8_t sides = RecordedWrite::kBothSides);
    WrittenTables& tables() { return tables_; }

    // The control shard.
    /// The last ring, which only a fleet has.
    storage::WriteRing& ring_of_followers() { return memory_->rings().back(); }
    /// The cluster may be losing writes. Copies them out of the rings, where later writes would replace them.
    const UnsyncedWrites& retain(routing::Side side);
    const UnsyncedWrites& retained(routing::Side side) const { return of(side).unsynced; }
    /// The cluster ran at that time, so it keeps what it got a window earlier, except for the retained writes.
    void mark_running(routing::Side side, SteadyTime at);
    /// The same for the retained writes too.
    void mark_synced(routing::Side side, SteadyTime at);
    /// Another leader has taken over the writes of this proxy. A follower does not see them become synced.
    void forget_earlier_terms();
    /// Another process has written until now.
    void inherit(routing::Side side, const UnsyncedWrites& writes);
    /// `oldest_pending` is the age of the journal's oldest entry. For `linger` see WrittenTables::expire().
    void expire(Nanos oldest_pending, std::optional<Moment> linger);
    /// Grows each ring to two windows of its load since the last call.
    Status follow_load();

  private:
    /// It leaves room for earlier moments.
    static constexpr Moment kStart = 3600;
    struct OfSide {
        UnsyncedWrites unsynced = {.writes = {}, .since = kStart, .is_complete = true};
        Moment read_until = 0;       ///< The writes before it are retained or synced.
        Moment forgotten_until = 0;  ///< of the newest write that should be retained and is not
        bool has_witnesses = false;
        std::optional<Moment> retained_at = {};  ///< until only witnesses are left
    };
    OfSide& of(routing::Side side) { return sides_[static_cast<std::size_t>(side)]; }
    const OfSide& of(routing::Side side) const { return sides_[static_cast<std::size_t>(side)]; }

    const std::unique_ptr<storage::WriteMemory> memory_;
    const Clock& clock_;
    const SteadyTime started_at_ = clock_.now();
    std::atomic<std::size_t> shards_{0};
    std::mutex background_;  ///< for the writers of the first ring
    WrittenTables tables_;
    std::array<OfSide, 2> sides_;
    std::vector<std::uint32_t> added_;  ///< by ring, at `load_seen_at_`
    SteadyTime load_seen_at_ = started_at_;
};

}  // namespace penumbra::sync
