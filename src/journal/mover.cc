#include "journal/mover.h"

#include <algorithm>

#include "base/log.h"

namespace penumbra::journal {

namespace {

constexpr std::uint64_t kMoveBytesPerRound = 16 << 20;

struct SegmentUse {
    Segment* segment = nullptr;
    bool has_waiting = false;
    std::uint64_t rejected_bytes = 0;
};

/// All segments but the newest, oldest first. Empty if none of them has only rejected entries.
std::vector<SegmentUse> closed_segments(const Stream& stream) {
    std::vector<SegmentUse> uses;
    uses.reserve(stream.segments.size());
    for (const auto& [id, segment] : stream.segments)
        uses.push_back(
            {segment, segment->live > (segment->is_immovable ? 0 : segment->rejected), segment->rejected_bytes});
    if (!uses.empty()) uses.pop_back();
    if (std::ranges::all_of(uses, [](const auto& use) { return use.has_waiting || use.rejected_bytes == 0; }))
        return {};
    return uses;
}

/// The segments whose rejected entries move in this round.
std::set<const Segment*> segments_to_vacate(const std::vector<SegmentUse>& uses, std::uint64_t segment_bytes) {
    std::vector<const Segment*> staying, freed;
    std::set<const Segment*> chosen;
    std::uint64_t freed_bytes = 0;
    std::uint64_t rejected_bytes = 0;
    for (const auto& use : uses) {
        if (use.has_waiting || use.segment->is_pinned_by(staying)) {
            staying.push_back(use.segment);
        } else if (use.rejected_bytes > 0 || use.segment->is_pinned_by(freed)) {
            if (use.rejected_bytes > 0 && rejected_bytes < kMoveBytesPerRound) chosen.insert(use.segment);
            freed.push_back(use.segment);
            freed_bytes += use.segment->size;
            rejected_bytes += use.rejected_bytes;
        }
    }
    if (freed_bytes <= 2 * rejected_bytes + segment_bytes) chosen.clear();
    return chosen;
}

/// The ids of the rejected entries in `segments`, in the order of the files.
std::vector<EntryId> rejected_in(Entries& entries, std::uint8_t stream, const std::set<const Segment*>& segments) {
    std::vector<std::tuple<SegmentId, std::uint32_t, EntryId>> found;
    for (const auto& [scope, ledger] : entries.streams[stream].ledgers) {
        for (const auto& [id, why] : ledger.set_aside) {
            const auto& at = entries.find(id)->at;
            if (segments.contains(at.segment)) found.emplace_back(at.segment->header.id, at.offset, id);
        }
    }
    std::ranges::sort(found);
    std::vector<EntryId> ids;
    ids.reserve(found.size());
    for (const auto& one : found) ids.push_back(std::get<EntryId>(one));
    return ids;
}

void copy_one(Index& index, EntryId id, Batch& batch) {
    Segment* segment = nullptr;
    std::optional<Place> place;
    Bytes prefix;
    {
        const auto entries = index.lock();
        const auto* const entry = entries->find(id);
        if (!entry || entry->state != EntryState::set_aside || entry->at.segment->is_immovable) return;
        segment = entry->at.segment;
        place = entry->place();
        const auto& why = entry->ledger->set_aside.at(id);
        prefix = moved_prefix(id.value(), why.at, why.reason);
    }
    const auto payload = place->read();
    if (payload && prefix.size() + payload.value().size() <= kMaxPayloadBytes) {
        batch.add(RecordKind::moved, place->info.stream, place->info.scope, place->info.appended_at,
                  {prefix, payload.value()});
        return;
    }
    segment->is_immovable = true;
    const std::string why = payload ? "the entry is too large" : payload.error().what;
    Log("journal").warn("cannot move a rejected write; its segment stays until the write is retried or dropped",
                        {kv("entry", id.value()), kv("why", why)});
}

}  // namespace

void copy_rejected(Index& index, std::uint8_t stream, std::uint64_t segment_bytes, Batch& batch) {
    const auto uses = closed_segments(index.lock()->streams[stream]);
    const auto segments = segments_to_vacate(uses, segment_bytes);
    if (segments.empty()) return;
    const auto ids = rejected_in(*index.lock(), stream, segments);
    for (const auto id : ids) {
        if (batch.bytes.size() >= kMoveBytesPerRound) break;
        copy_one(index, id, batch);
    }
}

}  // namespace penumbra::journal
