#include "journal/entries.h"

#include <algorithm>

#include "base/assert.h"
#include "base/capacities.h"

namespace penumbra::journal {

namespace {

// The map adds a key, a link and one or two buckets.
static_assert(sizeof(Entry) + 4 * sizeof(void*) <= kMemoryPerOwed);

constexpr std::size_t kMinShare = 32;
/// The untagged entries of an uncounted stream leave most of its window to the tagged ones.
constexpr std::size_t kUntaggedDivisor = 8;

std::uint64_t bytes_when_moved(const Entry& entry, const SetAside& why) {
    return record_bytes(entry.at.length + (entry.is_moved ? 0 : kMovedPrefixBytes + why.reason.size()));
}

void count_rejected(const Entry& entry) {
    ++entry.at.segment->rejected;
    entry.at.segment->rejected_bytes += bytes_when_moved(entry, entry.ledger->set_aside.at(entry.id));
}

void uncount_rejected(const Entry& entry) {
    --entry.at.segment->rejected;
    entry.at.segment->rejected_bytes -= bytes_when_moved(entry, entry.ledger->set_aside.at(entry.id));
}

void count_live(const Location& at) {
    ++at.segment->live;
    at.segment->indexed_end = std::max<std::uint64_t>(at.segment->indexed_end, at.offset + record_bytes(at.length));
}

}  // namespace

Ledger& Entries::ledger(std::uint8_t stream, std::uint32_t scope) {
    return streams[stream].ledgers.try_emplace(scope, stream, scope).first->second;
}

Ledger* Entries::find_ledger(std::uint8_t stream, std::uint32_t scope) {
    const auto found = streams[stream].ledgers.find(scope);
    return found == streams[stream].ledgers.end() ? nullptr : &found->second;
}

Entry* Entries::find(EntryId id) {
    const auto found = by_id_.find(id.value());
    return found == by_id_.end() ? nullptr : &found->second;
}

std::size_t Entries::share(std::uint8_t stream, const SpillQueue& queue) const {
    const auto& of = streams[stream];
    const auto window = stream < counted_streams_ ? window_ : uncounted_window_;
    auto part = window / std::max<std::size_t>(of.active_queues, 1);
    if (stream >= counted_streams_)
        part = queue.is_tagged ? window - std::min(window, of.offered.size()) : part / kUntaggedDivisor;
    return std::max(std::clamp<std::size_t>(window, 1, kMinShare), part);
}

void Entries::count_spilled(const Ledger& ledger) {
    ++spilled;
    count_exceeded(ledger.stream < counted_streams_ ? Capacity::pending_window : Capacity::follow_ups);
}

void Entries::accept(Ledger& ledger, std::uint64_t count) {
    ledger.owed.fetch_add(count);
    owed.fetch_add(count);
}

void Entries::end(Ledger& ledger, std::uint64_t count) {
    ledger.owed.fetch_sub(count);
    owed.fetch_sub(count);
}

void Entries::update(const Ledger& ledger, SpillQueue& queue) {
    auto& stream = streams[ledger.stream];
    if (queue.is_active == queue.is_empty()) {
        queue.is_active = !queue.is_active;
        stream.active_queues = queue.is_active ? stream.active_queues + 1 : stream.active_queues - 1;
    }
    if (queue.is_listed == queue.runs.empty()) {
        queue.is_listed = !queue.is_listed;
        if (queue.is_listed) {
            stream.spilled_queues.insert(&queue);
        } else {
            stream.spilled_queues.erase(&queue);
        }
    }
    if (queue.is_listed && !stream.can_load && has_room(ledger.stream, queue)) stream.can_load = true;
}

void Entries::check_drained(Segment& segment) {
    if (segment.live == 0) {
        wants_clean_up |= segment.tell_when_drained;
    } else if (segment.live == segment.rejected) {
        wants_clean_up |= segment.is_closed;
    }
}

Entry& Entries::add(const NewEntry& added) {
    const auto [place, is_new] = by_id_.try_emplace(added.id.value());
    ASSERT(is_new);
    auto& entry = place->second;
    auto& ledger = *added.ledger;
    entry.ledger = &ledger;
    entry.at = added.at;
    entry.id = added.id;
    entry.appended_at = added.appended_at;
    entry.tags = added.tags;
    ledger.waiting.insert(ledger.waiting.end(), entry);
    ledger.under_way.push_back(entry);
    count_added(added);
    return entry;
}

void Entries::count_added(const NewEntry& added) {
    auto& ledger = *added.ledger;
    ++ledger.on_disk;
    for (std::size_t bit = 0; bit < kTagBits; ++bit) ledger.by_tag[bit] += (added.tags >> bit) & 1U;
    count_live(added.at);
    next_id = std::max(next_id, EntryId(added.id.value() + 1));
    ++streams[ledger.stream].changes;
}

bool Entries::must_spill(const Ledger& ledger, EntryId id, Tags tags) const {
    const auto& queue = ledger.queues[tags != 0];
    if ((tags & resident_tags_) != 0 || id < queue.floor) return false;
    return !queue.runs.empty() || queue.resident >= share(ledger.stream, queue);
}

void Entries::add_released(const NewEntry& added) {
    auto& ledger = *added.ledger;
    if (!must_spill(ledger, added.id, added.tags)) return offer(add(added));
    auto& queue = ledger.queues[added.tags != 0];
    count_added(added);
    queue.push(*added.at.segment, added.at.offset,
               {.id = added.id, .appended_at = added.appended_at, .tags = added.tags});
    count_spilled(ledger);
    update(ledger, queue);
}

void Entries::unlink(Entry& entry) {
    auto& ledger = *entry.ledger;
    auto& stream = streams[ledger.stream];
    ++stream.changes;
    if (entry.state == EntryState::set_aside) {
        uncount_rejected(entry);
        ledger.set_aside.erase(entry.id);
        return;
    }
    ledger.waiting.erase(ledger.waiting.iterator_to(entry));
    auto& list = entry.state == EntryState::under_way ? ledger.under_way : stream.offered;
    list.erase(list.iterator_to(entry));
    if (!std::exchange(entry.uses_share, false)) return;
    auto& queue = ledger.queues[entry.tags != 0];
    --queue.resident;
    update(ledger, queue);
}

bool Entries::release(Entry& entry) {
    auto& ledger = *entry.ledger;
    auto& queue = ledger.queues[entry.tags != 0];
    if (entry.is_retried || !must_spill(ledger, entry.id, entry.tags)) {
        offer(entry);
        return true;
    }
    unlink(entry);
    queue.push(*entry.at.segment, entry.at.offset, entry.info());
    by_id_.erase(std::uint64_t{entry.id.value()});
    count_spilled(ledger);
    update(ledger, queue);
    return false;
}

void Entries::offer(Entry& entry) {
    auto& ledger = *entry.ledger;
    auto& stream = streams[ledger.stream];
    if (entry.state == EntryState::under_way) {
        ledger.under_way.erase(ledger.under_way.iterator_to(entry));
    } else {
        unlink(entry);
        ledger.waiting.insert(entry);
    }
    entry.state = EntryState::released;
    entry.serial = ++stream.last_serial;
    stream.offered.push_back(entry);
    if (entry.is_retried || (entry.tags & resident_tags_) != 0) return;
    auto& queue = ledger.queues[entry.tags != 0];
    entry.uses_share = true;
    ++queue.resident;
    queue.floor = std::max(queue.floor, EntryId(entry.id.value() + 1));
    update(ledger, queue);
}

void Entries::set_aside(Entry& entry, SetAside why) {
    unlink(entry);
    entry.state = EntryState::set_aside;
    entry.ledger->set_aside.emplace(entry.id, std::move(why));
    count_rejected(entry);
}

void Entries::retry(Entry& entry) {
    entry.is_retried = true;
    offer(entry);
}

void Entries::retry_all(Ledger& ledger) {
    while (!ledger.set_aside.empty()) retry(*find(ledger.set_aside.begin()->first));
}

void Entries::move(Entry& entry, Location to) {
    const bool is_rejected = entry.state == EntryState::set_aside;
    if (is_rejected) uncount_rejected(entry);
    --entry.at.segment->live;
    entry.at = to;
    entry.is_moved = true;
    count_live(to);
    if (is_rejected) count_rejected(entry);
    ++streams[entry.ledger->stream].changes;
}

void Entries::drop(Entry& entry) {
    auto& ledger = *entry.ledger;
    unlink(entry);
    --ledger.on_disk;
    for (std::size_t bit = 0; bit < kTagBits; ++bit) ledger.by_tag[bit] -= (entry.tags >> bit) & 1U;
    --entry.at.segment->live;
    check_drained(*entry.at.segment);
    by_id_.erase(std::uint64_t{entry.id.value()});
    end(ledger);
}

bool Entries::drop_before(Ledger& ledger, EntryId first_kept, std::size_t limit) {
    for (; limit > 0; --limit) {
        if (!ledger.waiting.empty() && ledger.waiting.begin()->id < first_kept) {
            drop(*ledger.waiting.begin());
        } else if (!ledger.set_aside.empty() && ledger.set_aside.begin()->first < first_kept) {
            drop(*find(ledger.set_aside.begin()->first));
        } else {
            return true;
        }
    }
    return false;
}

void Entries::take(Ledger& ledger, SpillQueue& queue, SpillRun& run, EntryId id, Tags tags) {
    run.segment->spilled[queue.is_tagged].erase(id);
    --run.segment->live;
    --run.count;
    --ledger.on_disk;
    --spilled;
    ++streams[ledger.stream].changes;
    // The tags of a damaged payload are a guess. The last entry of the run corrects the counts.
    for (std::size_t bit = 0; bit < kTagBits; ++bit) {
        const auto taken = run.count == 0 ? run.by_tag[bit] : std::min(run.by_tag[bit], (tags >> bit) & 1U);
        run.by_tag[bit] -= taken;
        ledger.by_tag[bit] -= taken;
    }
    if (run.count == 0) queue.runs.erase(queue.runs.begin() + (&run - queue.runs.data()));
    update(ledger, queue);
}

Entry& Entries::unspill(SpillQueue& queue, SpillRun& run, const NewEntry& entry) {
    take(*entry.ledger, queue, run, entry.id, entry.tags);
    return add(entry);
}

void Entries::drop_spilled(Ledger& ledger, SpillQueue& queue, SpillRun& run, EntryId id, Tags tags) {
    auto& segment = *run.segment;
    take(ledger, queue, run, id, tags);
    check_drained(segment);
    end(ledger);
}

void Entries::drop_runs(Ledger& ledger, EntryId first_kept) {
    for (auto& queue : ledger.queues) {
        queue.floor = std::max(queue.floor, first_kept);
        auto run = queue.runs.begin();
        for (; run != queue.runs.end() && run->last < first_kept; ++run) {
            ledger.on_disk -= run->count;
            for (std::size_t bit = 0; bit < kTagBits; ++bit) ledger.by_tag[bit] -= run->by_tag[bit];
            run->segment->live -= run->count;
            check_drained(*run->segment);
            spilled -= run->count;
            end(ledger, run->count);
            ++streams[ledger.stream].changes;
        }
        queue.runs.erase(queue.runs.begin(), run);
        update(ledger, queue);
    }
}

void Entries::restore(Ledger& ledger, SpillQueue& queue, const SpillRun& run) {
    accept(ledger, run.count);
    spilled += run.count;
    ledger.on_disk += run.count;
    for (std::size_t bit = 0; bit < kTagBits; ++bit) ledger.by_tag[bit] += run.by_tag[bit];
    run.segment->live += run.count;
    queue.runs.push_back(run);
    update(ledger, queue);
}

}  // namespace penumbra::journal
