#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <vector>

#include "base/clock.h"
#include "journal/journal.h"

namespace penumbra::journal {

struct Segment;

/// One bit per id. It is sparse, because the ids of a quiet stream lie far apart while another stream is busy.
struct IdSet {
    static constexpr std::uint64_t kBlockIds = 1024;
    using Block = std::array<std::uint64_t, kBlockIds / 64>;

    void insert(EntryId id);
    void erase(EntryId id);
    bool contains(EntryId id) const;

    std::map<std::uint64_t, Block> blocks;  ///< by id / kBlockIds
};

/// The spilled entries of one class in one segment. Segment::spilled says which records they are.
struct SpillRun {
    Segment* segment = nullptr;
    std::uint32_t offset = 0;  ///< a record begins here, and no entry of the run lies before it
    std::uint32_t count = 0;
    EntryId first;                 ///< no entry of the run has a lower id; a forget leaves stale bits below it
    EntryId last;                  ///< no entry of the run has a higher id
    std::int64_t appended_at = 0;  ///< of the first entry, or of an older one
    std::array<std::uint32_t, kTagBits> by_tag{};

    /// The tags that at least one entry has.
    Tags any_tags() const;
    /// All entries have the same tags.
    bool is_uniform() const;
};

/// The released entries of one class: the tagged or the untagged ones of a ledger.
struct SpillQueue {
    SpillQueue(std::uint32_t of, bool tagged) : scope(of), is_tagged(tagged) {}

    void push(Segment& segment, std::uint32_t offset, const EntryInfo& entry);
    /// The run that holds `id`, or null.
    SpillRun* run_of(EntryId id);
    bool is_empty() const { return resident == 0 && runs.empty(); }

    const std::uint32_t scope;
    const bool is_tagged;
    bool is_active = false;      ///< counted in Stream::active_queues
    bool is_listed = false;      ///< in Stream::spilled_queues
    std::size_t resident = 0;    ///< without pinned entries
    EntryId floor;               ///< a lower id is never spilled, so a run never gets an entry behind a loaded one
    std::vector<SpillRun> runs;  ///< oldest first
    SteadyTime paused_until{};   ///< after a failed read
};

}  // namespace penumbra::journal
