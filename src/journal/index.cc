#include "journal/index.h"

#include <algorithm>
#include <queue>

namespace penumbra::journal {

namespace {

/// When the oldest on disk was appended, set aside or not; 0 when none is.
std::int64_t oldest_of(Entries& entries, const Ledger& ledger) {
    const auto aside = ledger.set_aside.empty() ? 0 : entries.find(ledger.set_aside.begin()->first)->appended_at;
    const auto front = ledger.front();
    if (!front) return aside;
    return aside == 0 ? front->appended_at : std::min(front->appended_at, aside);
}

}  // namespace

void Index::failed(Ledger& ledger) {
    entries_.end(ledger);
    changed_.notify();
}

std::uint64_t Index::resident() const {
    const std::uint64_t spilled = entries_.spilled;
    const std::uint64_t all = entries_.owed;
    return all - std::min(all, spilled);
}

bool Index::can_load(std::uint8_t stream, const Clock& clock) const {
    if (entries_.streams[stream].can_load) return true;
    const SteadyTime again_at = load_retry_at(stream);
    return again_at != SteadyTime::max() && clock.now() >= again_at;
}

void Index::add(std::span<const NewEntry> added) {
    while (!added.empty()) {
        const auto entries = lock();
        const auto some = added.first(std::min(added.size(), kPerHold));
        for (const auto& entry : some) entries->add(entry);
        added = added.subspan(some.size());
    }
}

Index::Forgotten Index::forget(std::optional<std::uint8_t> stream, std::uint32_t scope) {
    Forgotten forgotten;
    std::vector<Ledger*> ledgers;
    {
        // The runs go in the hold that reads the id, so no run has entries on both sides of it.
        const auto entries = lock();
        forgotten.first_kept = entries->next_id;
        if (stream) entries->ledger(*stream, scope);
        for (unsigned number = stream.value_or(0); number <= stream.value_or(0xff); ++number) {
            auto* const ledger = entries->find_ledger(static_cast<std::uint8_t>(number), scope);
            if (!ledger) continue;
            entries->drop_runs(*ledger, forgotten.first_kept);
            ledgers.push_back(ledger);
        }
    }
    for (auto* const ledger : ledgers) {
        forgotten.streams.push_back(ledger->stream);
        for (bool is_done = false; !is_done;) is_done = lock()->drop_before(*ledger, forgotten.first_kept, kPerHold);
    }
    return forgotten;
}

std::vector<EntryInfo> Index::owed(std::uint8_t stream, std::size_t limit) {
    using Cursor = boost::intrusive::set<Entry>::const_iterator;
    const auto younger = [](Cursor a, Cursor b) { return a->id > b->id; };
    // The heads of all scopes, oldest on top.
    std::priority_queue<Cursor, std::vector<Cursor>, decltype(younger)> heads(younger);
    const auto push_released = [&](const Ledger& ledger, Cursor from) {
        while (from != ledger.waiting.end() && from->state != EntryState::released) ++from;
        if (from != ledger.waiting.end()) heads.push(from);
    };
    std::vector<EntryInfo> out;
    const auto entries = lock();
    for (const auto& [scope, ledger] : entries->streams[stream].ledgers) push_released(ledger, ledger.waiting.begin());
    while (!heads.empty() && out.size() < limit) {
        const auto oldest = heads.top();
        heads.pop();
        out.push_back(oldest->info());
        push_released(*oldest->ledger, std::next(oldest));
    }
    return out;
}

std::vector<EntryInfo> Index::owed_by_scope(std::uint8_t stream, std::uint32_t scope) {
    std::vector<EntryInfo> out;
    const auto entries = lock();
    const auto* const ledger = entries->find_ledger(stream, scope);
    if (!ledger) return out;
    for (const auto& entry : ledger->waiting) {
        if (entry.state == EntryState::released) out.push_back(entry.info());
    }
    return out;
}

Offered Index::offered_since(std::uint8_t stream, std::uint64_t position) {
    const auto entries = lock();
    const auto& offered = entries->streams[stream].offered;
    Offered out{.position = entries->streams[stream].last_serial, .released = offered.size()};
    for (auto at = offered.rbegin(); at != offered.rend() && at->serial > position; ++at)
        out.entries.push_back(at->info());
    std::ranges::reverse(out.entries);
    return out;
}

std::optional<EntryId> Index::first_owed(std::uint8_t stream, std::uint32_t scope) {
    const auto entries = lock();
    const auto* const ledger = entries->find_ledger(stream, scope);
    if (!ledger) return std::nullopt;
    const auto front = ledger->front();
    const auto first = front ? front->id : entries->next_id;
    return ledger->set_aside.empty() ? first : std::min(first, ledger->set_aside.begin()->first);
}

std::optional<Place> Index::place(EntryId id) {
    const auto entries = lock();
    const auto* const entry = entries->find(id);
    return entry ? std::optional(entry->place()) : std::nullopt;
}

Owed Index::owed_of(std::uint8_t stream, std::uint32_t scope, std::int64_t under_way_since) {
    const auto entries = lock();
    const auto* const ledger = entries->find_ledger(stream, scope);
    if (!ledger) return {};
    Owed owed{.entries = ledger->owed.load(),
              .set_aside = ledger->set_aside.size(),
              .on_disk = ledger->on_disk,
              .by_tag = ledger->by_tag};
    if (owed.entries == 0) return owed;
    owed.oldest_appended_at = oldest_of(*entries, *ledger);
    if (owed.oldest_appended_at == 0) owed.oldest_appended_at = under_way_since;
    const auto front = ledger->front();
    if (owed.entries > owed.set_aside) owed.oldest_waiting_at = front ? front->appended_at : under_way_since;
    return owed;
}

Owed Index::owed_total(unsigned streams, std::int64_t under_way_since) {
    Owed total;
    if (owed() == 0) return total;
    const auto entries = lock();
    for (const auto& stream : std::span(entries->streams).first(std::min(streams, 256U))) {
        for (const auto& [scope, ledger] : stream.ledgers) {
            total.entries += ledger.owed;
            total.set_aside += ledger.set_aside.size();
            const auto oldest = oldest_of(*entries, ledger);
            if (oldest != 0 && (total.oldest_appended_at == 0 || oldest < total.oldest_appended_at))
                total.oldest_appended_at = oldest;
        }
    }
    if (total.entries > 0 && total.oldest_appended_at == 0) total.oldest_appended_at = under_way_since;
    return total;
}

std::vector<SetAsideEntry> Index::set_aside_entries(std::optional<std::uint32_t> scope, std::size_t limit) {
    std::vector<SetAsideEntry> out;
    const auto entries = lock();
    for (const auto& stream : entries->streams) {
        for (const auto& [number, ledger] : stream.ledgers) {
            if (scope && number != *scope) continue;
            for (const auto& [id, note] : ledger.set_aside) {
                if (out.size() == limit) return out;
                out.push_back({entries->find(id)->info(), note.reason, note.at});
            }
        }
    }
    return out;
}

bool Index::is_drained(const Segment& segment) {
    const auto entries = lock();
    return segment.live == 0;
}

void Index::tell_when_drained(Segment& segment) {
    const auto entries = lock();
    segment.tell_when_drained = true;
}

}  // namespace penumbra::journal
