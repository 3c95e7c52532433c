#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory_resource>
#include <unordered_map>

#include "journal/ledger.h"

namespace penumbra::journal {

struct NewEntry {
    EntryId id;
    Ledger* ledger = nullptr;
    Location at;
    std::int64_t appended_at = 0;
    Tags tags = 0;
};

/// The pending entries of all streams, and the transitions between their states. Each transition keeps the counts of
/// ledgers, queues and segments right. The caller holds the index's mutex, except for the atomics.
class Entries {
  public:
    explicit Entries(const Options& options)
        : window_(options.window),
          uncounted_window_(options.uncounted_window),
          counted_streams_(options.counted_streams),
          resident_tags_(options.resident_tags) {}
    Entries(const Entries&) = delete;

    Ledger& ledger(std::uint8_t stream, std::uint32_t scope);
    Ledger* find_ledger(std::uint8_t stream, std::uint32_t scope);
    /// Null for a spilled entry.
    Entry* find(EntryId id);
    /// The number of entries that this queue of the stream may keep in memory.
    std::size_t share(std::uint8_t stream, const SpillQueue& queue) const;
    /// Whether the queue uses at most half its share, so that its spilled entries are loaded.
    bool has_room(std::uint8_t stream, const SpillQueue& queue) const {
        return queue.resident <= share(stream, queue) / 2;
    }

    /// An append is accepted. Needs no mutex.
    void accept(Ledger& ledger, std::uint64_t count = 1);
    /// An accepted append has ended. Needs no mutex.
    void end(Ledger& ledger, std::uint64_t count = 1);

    /// An accepted entry is on disk, and under way.
    Entry& add(const NewEntry& added);
    /// Offers an entry that is under way. False: it was spilled instead, and `entry` is destroyed.
    bool release(Entry& entry);
    /// As add() and release(), for recovery. It spills without an allocation.
    void add_released(const NewEntry& added);
    /// Releases an entry in any state, and keeps it in memory.
    void offer(Entry& entry);
    void set_aside(Entry& entry, SetAside why);
    /// Offers the entry as a retried one.
    void retry(Entry& entry);
    void retry_all(Ledger& ledger);
    /// The entry has a new record of kind `moved`.
    void move(Entry& entry, Location to);
    void drop(Entry& entry);
    /// Drops at most `limit` entries in memory before `first_kept`. False: there may be more.
    bool drop_before(Ledger& ledger, EntryId first_kept, std::size_t limit);

    /// Brings a spilled entry into memory, as under way. It may destroy `run`, and so may drop_spilled().
    Entry& unspill(SpillQueue& queue, SpillRun& run, const NewEntry& entry);
    void drop_spilled(Ledger& ledger, SpillQueue& queue, SpillRun& run, EntryId id, Tags tags);
    /// Drops the runs that lie wholly before `first_kept`. No entry before it is spilled from now on.
    void drop_runs(Ledger& ledger, EntryId first_kept);
    /// Adds a run of a checkpoint behind the others.
    void restore(Ledger& ledger, SpillQueue& queue, const SpillRun& run);

    std::array<Stream, 256> streams;
    EntryId next_id{0};
    bool wants_clean_up = false;  ///< a segment may be deleted or vacated; the reader resets it
    std::atomic<std::uint64_t> owed{0};
    std::atomic<std::uint64_t> spilled{0};

  private:
    bool must_spill(const Ledger& ledger, EntryId id, Tags tags) const;
    /// Counts a new entry in its ledger and its segment.
    void count_added(const NewEntry& added);
    /// Takes the entry out of the containers of its state.
    void unlink(Entry& entry);
    /// The entry is not in the run, nor in the counts of the ledger and the segment any more.
    void take(Ledger& ledger, SpillQueue& queue, SpillRun& run, EntryId id, Tags tags);
    void check_drained(Segment& segment);
    /// Call it after each change of a queue.
    void update(const Ledger& ledger, SpillQueue& queue);
    void count_spilled(const Ledger& ledger);

    const std::size_t window_;
    const std::size_t uncounted_window_;
    const unsigned counted_streams_;
    const Tags resident_tags_;
    std::pmr::unsynchronized_pool_resource pool_;
    std::pmr::unordered_map<std::uint64_t, Entry> by_id_{&pool_};
};

}  // namespace penumbra::journal
