#include "sync/replay/claims.h"

#include "base/capacities.h"
#include "cql/types/token.h"

namespace penumbra::sync {

std::optional<journal::EntryId> Claims::claimant(const QueuedItem& queued) const {
    const auto& holders = holders_[queued.progress.is_provisional ? 1 : 0];
    const auto found = queued.item->is_statement() ? holders.end() : holders.find(queued.item);
    if (found == holders.end() || found->first == queued.item) return std::nullopt;
    return found->first->id();
}

bool Claims::is_held_by(const QueuedItem& queued) const {
    const auto& holders = holders_[queued.mark.is_provisional ? 1 : 0];
    const auto found = queued.item->is_statement() ? holders.end() : holders.find(queued.item);
    return found != holders.end() && found->second == &queued;
}

namespace {

/// A resync that replaces a statement carries none of its tombstones. A later write with an earlier timestamp could
/// then win on the shadow alone.
void raise_floors(TimestampFloors& floors, const Item& item) {
    const auto now = Shard::here().clock().wall_micros();
    for (const auto& rows : item.rows) {
        const auto& key = rows.partition_key;
        const auto token = key.empty() ? std::nullopt : std::optional(cql::murmur3_token(key));
        floors.raise(token, item.entry.appended_at + floors.lead(now), now);
    }
}

}  // namespace

void Claims::claim(const QueuedPtr& queued) {
    const auto& item = *queued->item;
    const bool is_provisional = queued->progress.is_provisional;
    queued->progress.stage = ItemProgress::Stage::claimed;
    queued->is_probed = false;
    if (!item.is_statement()) holders_[is_provisional ? 1 : 0][queued->item] = queued.get();
    if (item.is_statement()) raise_floors(*context_.evidence.floors, item);
    // A range that resumes stands only for the writes from before its first attempt.
    if (queued->checkpoint) return;
    queued->mark = {queue_.tick(), Shard::here().clock().now(),
                    context_.journal.first_under_way(context_.stream(), item.entry.scope), is_provisional};
    if (item.is_range()) context_.ranges.begins(context_.stream(), item.scope(), item.rows.front());
}

void Claims::release(const QueuedItem& queued) {
    if (!is_held_by(queued)) return;
    holders_[queued.mark.is_provisional ? 1 : 0].erase(queued.item);
    queue_.wake({Queue::Signal::Kind::item, queued.item->id().value()});
}

void Claims::share_result(const QueuedItem& resynced) {
    if (resynced.item->is_statement()) return;
    const auto& mark = resynced.mark;
    for (const auto* index : {&queue_.writes(), &queue_.follow_ups()}) {
        for (const auto* item : index->with_same_rows(*resynced.item)) {
            const auto other = queue_.find(*item);
            const bool was_pending = other->changed_at < mark.tick && item->due <= mark.at;
            if (mark.is_provisional && !other->progress.is_provisional) continue;
            if (other.get() == &resynced || other->state == QueuedItem::State::running ||
                other->progress.stage == ItemProgress::Stage::resynced || !was_pending)
                continue;
            if (resynced.progress.is_rejected) {
                other->progress.is_rejected = true;
                other->progress.error = resynced.progress.error;
            } else {
                other->progress.stage = ItemProgress::Stage::resynced;
            }
            other->progress.not_before = {};
            queue_.check(other);
        }
    }
    if (!resynced.progress.is_rejected && !mark.is_provisional) remember(resynced);
}

void Claims::remember(const QueuedItem& resynced) {
    const auto spilled = context_.journal.spilled(context_.stream(), resynced.item->entry.scope).tagged;
    if (!spilled || spilled->id >= resynced.mark.released_below) return;
    const auto [result, is_new] = results_.insert_or_assign(resynced.item, resynced.mark.released_below);
    if (is_new) result_order_.push_back(result);
    if (results_.size() <= capacities().remembered_resyncs) return;
    count_exceeded(Capacity::remembered_resyncs);
    results_.erase(result_order_.front());
    result_order_.pop_front();
}

void Claims::admit(QueuedItem& loaded) const {
    const auto& item = *loaded.item;
    if (item.is_statement() || item.is_range() || item.kind == Item::Kind::follow_up || item.entry.is_retried) return;
    const auto found = results_.find(loaded.item);
    if (found != results_.end() && item.id() < found->second) loaded.progress.stage = ItemProgress::Stage::resynced;
}

void Claims::forget_results() {
    results_.clear();
    result_order_.clear();
}

}  // namespace penumbra::sync
