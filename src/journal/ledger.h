#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include <boost/intrusive/list.hpp>
#include <boost/intrusive/set.hpp>

#include "journal/journal.h"
#include "journal/segment.h"
#include "journal/spill.h"

namespace penumbra::journal {

struct Ledger;

enum class EntryState : std::uint8_t { under_way, released, set_aside };

/// The record of an entry.
struct Location {
    Segment* segment = nullptr;
    std::uint32_t offset = 0;
    std::uint32_t length = 0;  ///< of the record's payload
};

using UncheckedLink = boost::intrusive::link_mode<boost::intrusive::normal_link>;

/// One pending record that is not spilled. It is in Ledger::waiting unless it is set aside. It is also in
/// Ledger::under_way or in Stream::offered, as its state says.
struct Entry : boost::intrusive::set_base_hook<UncheckedLink, boost::intrusive::optimize_size<true>>,
               boost::intrusive::list_base_hook<UncheckedLink> {
    EntryInfo info() const;
    Place place() const { return {info(), SegmentReader(*at.segment), at.offset, at.length}; }
    friend bool operator<(const Entry& a, const Entry& b) { return a.id < b.id; }

    Ledger* ledger = nullptr;
    Location at;
    EntryId id;
    std::int64_t appended_at = 0;
    std::uint64_t serial = 0;  ///< its position in Stream::offered
    EntryState state = EntryState::under_way;
    Tags tags = 0;
    bool is_retried = false;
    bool is_moved = false;    ///< its record is of kind `moved`
    bool uses_share = false;  ///< counted in SpillQueue::resident
};

struct SetAside {
    std::string reason;
    std::int64_t at = 0;
};

/// What one scope owes to one stream. Never destroyed before the index: shards and batches keep pointers.
struct Ledger {
    Ledger(std::uint8_t to, std::uint32_t of) : stream(to), scope(of), queues{{{of, false}, {of, true}}} {}

    /// The oldest entry that is not set aside, spilled or not.
    std::optional<Spilled::Front> front() const;

    const std::uint8_t stream;
    const std::uint32_t scope;
    /// Accepted and not settled: from before the append is handed over until it failed or was settled, so that nobody
    /// sees a zero while one is under way. The only thing here that an append touches.
    std::atomic<std::uint64_t> owed{0};

    // Guarded by the index's mutex.
    boost::intrusive::set<Entry> waiting;
    boost::intrusive::list<Entry> under_way;  ///< in the order of ids
    std::map<EntryId, SetAside> set_aside;
    std::array<SpillQueue, 2> queues;  ///< untagged, tagged
    std::uint64_t on_disk = 0;
    std::array<std::uint64_t, kTagBits> by_tag{};
};

/// What the ledgers of one stream share. The index's mutex guards all but the atomics.
struct Stream {
    std::map<std::uint32_t, Ledger> ledgers;
    std::map<SegmentId, Segment*> segments;
    boost::intrusive::list<Entry> offered;  ///< the released entries in memory, by serial
    std::uint64_t last_serial = 0;
    std::size_t active_queues = 0;
    std::set<SpillQueue*> spilled_queues;
    std::uint64_t changes = 0;  ///< grows with each change that a checkpoint stores

    std::atomic<bool> can_load{false};
    std::atomic<SteadyTime> load_again_at{SteadyTime::max()};  ///< the end of the first pause of a hungry queue
};

inline EntryInfo Entry::info() const {
    return {id, ledger->stream, ledger->scope, appended_at, tags, is_retried};
}

inline std::optional<Spilled::Front> Ledger::front() const {
    std::optional<Spilled::Front> oldest;
    if (!waiting.empty()) oldest = {waiting.begin()->id, waiting.begin()->appended_at};
    for (const auto& queue : queues) {
        if (queue.runs.empty()) continue;
        const auto& run = queue.runs.front();
        if (!oldest || run.first < oldest->id) oldest = {run.first, run.appended_at};
    }
    return oldest;
}

}  // namespace penumbra::journal
