#include "journal/loader.h"

#include <algorithm>
#include <unordered_set>

namespace penumbra::journal {

namespace {

constexpr std::size_t kLoadBytes = 256 << 10;
constexpr std::size_t kScanBytes = 1 << 20;
constexpr Seconds kPauseAfterFailedLoad{10};

struct ReadPosition {
    SegmentReader segment;
    std::uint32_t offset = 0;
};

/// The lowest cursor of the hungry queues. Without one, it resets the stream's flag.
std::optional<ReadPosition> next_to_load(Entries& entries, std::uint8_t number, SteadyTime now) {
    auto& stream = entries.streams[number];
    const auto key = [](const SpillRun& run) { return std::pair(run.segment->header.id, run.offset); };
    const SpillRun* lowest = nullptr;
    auto again_at = SteadyTime::max();
    for (const auto* queue : stream.spilled_queues) {
        if (!entries.has_room(number, *queue)) continue;
        if (now < queue->paused_until) {
            again_at = std::min(again_at, queue->paused_until);
        } else if (!lowest || key(queue->runs.front()) < key(*lowest)) {
            lowest = &queue->runs.front();
        }
    }
    stream.load_again_at = again_at;
    stream.can_load = lowest != nullptr;
    if (!lowest) return std::nullopt;
    return ReadPosition{SegmentReader(*lowest->segment), lowest->offset};
}

/// Pauses the queues whose cursor is at an unreadable record, and returns their scopes.
std::vector<std::uint32_t> pause_queues(Stream& stream, SegmentId segment, std::uint64_t offset, SteadyTime now) {
    Scopes scopes;
    for (auto* queue : stream.spilled_queues) {
        const auto& run = queue->runs.front();
        if (run.segment->header.id != segment || run.offset != offset) continue;
        queue->paused_until = now + kPauseAfterFailedLoad;
        scopes.insert(queue->scope);
    }
    return {scopes.begin(), scopes.end()};
}

/// One value per record. It is empty for a note and for a damaged payload.
std::vector<std::optional<Tags>> tags_of_records(const Index& index, const Chunk& chunk) {
    std::vector<std::optional<Tags>> tags(chunk.records.size());
    for (std::size_t i = 0; i < tags.size(); ++i) {
        const auto& record = chunk.records[i];
        if (is_entry(record.header.kind) && is_intact(record)) tags[i] = index.tags_of(record.payload);
    }
    return tags;
}

/// Brings the spilled entries of one chunk into memory, for all queues whose cursor lies in it.
class Admission {
  public:
    Admission(Entries& entries, std::uint8_t stream, SegmentId segment, const Chunk& chunk)
        : entries_(entries), stream_(stream), segment_(segment), chunk_(chunk) {}

    void admit(const Record& record, std::optional<Tags> tags) {
        auto* const ledger =
            is_entry(record.header.kind) ? entries_.find_ledger(stream_, record.header.scope) : nullptr;
        if (!ledger) return;
        const EntryId id(record.header.sequence);
        const auto offset = static_cast<std::uint32_t>(record.offset);
        for (auto& queue : ledger->queues) {
            if (!is_reading(queue) || queue.run_of(id) != &queue.runs.front()) continue;
            auto& run = queue.runs.front();
            run.offset = offset;
            run.first = id;
            run.appended_at = record.header.appended_at;
            const bool is_duplicate = entries_.find(id) != nullptr;
            if (is_duplicate) duplicate_at = offset;
            if (is_duplicate || queue.resident >= entries_.share(stream_, queue)) {
                stopped_.insert(&queue);
                return;
            }
            const NewEntry entry{
                id, ledger, {run.segment, offset, record.header.length}, run.appended_at, tags_in_run(run, tags)};
            entries_.offer(entries_.unspill(queue, run, entry));
            return;
        }
    }

    /// Call it after the last record.
    void advance_cursors() {
        for (auto* queue : entries_.streams[stream_].spilled_queues) {
            if (!is_reading(*queue)) continue;
            queue->runs.front().offset = chunk_.end;
            queue->runs.front().first = EntryId(chunk_.records.back().header.sequence + 1);
        }
    }

    /// A record whose id another stream has in memory. Recovery cannot see that of a spilled entry.
    std::optional<std::uint32_t> duplicate_at;

  private:
    bool is_reading(const SpillQueue& queue) const {
        if (queue.runs.empty()) return false;
        const auto& run = queue.runs.front();
        return run.segment->header.id == segment_ && run.offset >= chunk_.begin && run.offset < chunk_.end &&
               !stopped_.contains(&queue);
    }

    Entries& entries_;
    const std::uint8_t stream_;
    const SegmentId segment_;
    const Chunk& chunk_;
    std::unordered_set<const SpillQueue*> stopped_;
};

/// The first place at or behind `from` where a released entry may lie.
std::optional<ReadPosition> next_to_scan(const Stream& stream, Page::Position from) {
    for (auto at = stream.segments.lower_bound(SegmentId(from.segment)); at != stream.segments.end(); ++at) {
        const auto& segment = *at->second;
        const auto offset =
            std::max<std::uint32_t>(at->first.value() == from.segment ? from.offset : 0, kSegmentHeaderBytes);
        if (segment.live > segment.rejected && offset < segment.indexed_end)
            return ReadPosition{SegmentReader(segment), offset};
    }
    return std::nullopt;
}

/// The released entry, spilled or not, whose current record this is.
std::optional<EntryInfo> released_at(Entries& entries, SegmentId segment, const Record& record, EntryId id,
                                     std::optional<Tags> tags) {
    const auto& header = record.header;
    if (const auto* entry = entries.find(id)) {
        const bool is_here = entry->at.segment->header.id == segment && entry->at.offset == record.offset;
        return is_here && entry->state == EntryState::released ? std::optional(entry->info()) : std::nullopt;
    }
    auto* const ledger = entries.find_ledger(header.stream, header.scope);
    if (!ledger) return std::nullopt;
    for (auto& queue : ledger->queues) {
        if (const auto* run = queue.run_of(id))
            return EntryInfo{id, header.stream, header.scope, header.appended_at, tags_in_run(*run, tags)};
    }
    return std::nullopt;
}

}  // namespace

Tags tags_in_run(const SpillRun& run, std::optional<Tags> of_payload) {
    return of_payload ? *of_payload : run.any_tags();
}

Status load_spilled(Index& index, const Clock& clock, std::uint8_t stream, std::vector<std::uint32_t>* scopes) {
    const auto from = [&] {
        const auto entries = index.lock();
        return next_to_load(*entries, stream, clock.now());
    }();
    if (!from) return ok();
    const auto pause = [&](std::uint32_t offset, Error error) -> Status {
        auto paused = pause_queues(index.lock()->streams[stream], from->segment.id, offset, clock.now());
        if (paused.empty()) return ok();  // forgotten during the read
        if (scopes) *scopes = std::move(paused);
        return fail(std::move(error));
    };
    const auto chunk = from->segment.chunk(from->offset, kLoadBytes);
    if (!chunk) return pause(from->offset, storage::with_remedy(chunk.error()));
    const auto tags = tags_of_records(index, chunk.value());
    std::optional<std::uint32_t> duplicate_at;
    {
        const auto entries = index.lock();
        Admission admission(*entries, stream, from->segment.id, chunk.value());
        for (std::size_t i = 0; i < tags.size(); ++i) admission.admit(chunk.value().records[i], tags[i]);
        admission.advance_cursors();
        duplicate_at = admission.duplicate_at;
    }
    index.changed().notify();
    index.offers_changed().notify();
    if (!duplicate_at) return ok();
    return pause(*duplicate_at, damaged_record(from->segment.path, *duplicate_at, "duplicate sequence number"));
}

Result<Page> scan_released(Index& index, std::uint8_t stream, Page::Position from) {
    const auto start = next_to_scan(index.lock()->streams[stream], from);
    if (!start) return Page{};
    TRY(const auto chunk, start->segment.chunk(start->offset, kScanBytes));
    const auto tags = tags_of_records(index, chunk);
    Page page;
    std::vector<std::pair<EntryInfo, const Record*>> found;
    {
        const auto entries = index.lock();
        for (std::size_t i = 0; i < tags.size(); ++i) {
            const auto& record = chunk.records[i];
            const auto stored = entry_in(record);
            if (!stored) continue;
            if (const auto info = released_at(*entries, start->segment.id, record, EntryId(stored->sequence), tags[i]))
                found.emplace_back(*info, &record);
        }
        if (const auto next = next_to_scan(entries->streams[stream], {start->segment.id.value(), chunk.end}))
            page.next = {next->segment.id.value(), next->offset};
    }
    std::ranges::sort(found, {}, [](const auto& one) { return one.first.id; });
    for (const auto& [info, record] : found) {
        if (!is_intact(*record))
            return fail(damaged_record(start->segment.path, record->offset, "payload checksum mismatch"));
        page.entries.emplace_back(info, copy_of(entry_in(*record)->payload));
    }
    return page;
}

}  // namespace penumbra::journal
