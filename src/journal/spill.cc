#include "journal/spill.h"

#include <algorithm>

#include "journal/segment.h"

namespace penumbra::journal {

void IdSet::insert(EntryId id) {
    // With the hint, an id in the last block needs no search.
    const auto hint = blocks.empty() ? blocks.end() : std::prev(blocks.end());
    blocks.try_emplace(hint, id.value() / kBlockIds)->second[id.value() % kBlockIds / 64] |= std::uint64_t{1}
                                                                                             << (id.value() % 64);
}

void IdSet::erase(EntryId id) {
    const auto found = blocks.find(id.value() / kBlockIds);
    if (found == blocks.end()) return;
    found->second[id.value() % kBlockIds / 64] &= ~(std::uint64_t{1} << (id.value() % 64));
    if (found->second == Block{}) blocks.erase(found);
}

bool IdSet::contains(EntryId id) const {
    const auto found = blocks.find(id.value() / kBlockIds);
    return found != blocks.end() && ((found->second[id.value() % kBlockIds / 64] >> (id.value() % 64)) & 1U) != 0;
}

Tags SpillRun::any_tags() const {
    unsigned tags = 0;
    for (std::size_t bit = 0; bit < kTagBits; ++bit) tags |= by_tag[bit] != 0 ? 1U << bit : 0U;
    return static_cast<Tags>(tags);
}

bool SpillRun::is_uniform() const {
    return std::ranges::all_of(by_tag, [&](auto tagged) { return tagged == 0 || tagged == count; });
}

void SpillQueue::push(Segment& segment, std::uint32_t offset, const EntryInfo& entry) {
    auto run = runs.end();
    while (run != runs.begin() && std::prev(run)->segment->header.id >= segment.header.id) --run;
    if (run == runs.end() || run->segment != &segment) run = runs.insert(run, SpillRun{.segment = &segment});
    if (run->count == 0 || offset < run->offset) {
        run->offset = offset;
        run->first = entry.id;
        run->appended_at = entry.appended_at;
    }
    ++run->count;
    run->last = std::max(run->last, entry.id);
    for (std::size_t bit = 0; bit < kTagBits; ++bit) run->by_tag[bit] += (entry.tags >> bit) & 1U;
    segment.spilled[is_tagged].insert(entry.id);
}

SpillRun* SpillQueue::run_of(EntryId id) {
    const auto run = std::ranges::lower_bound(runs, id, {}, &SpillRun::last);
    return run != runs.end() && run->first <= id && run->segment->spilled[is_tagged].contains(id) ? &*run : nullptr;
}

}  // namespace penumbra::journal
