#include "control/store/row_store.h"

#include "control/store/state_format.h"

namespace penumbra::control {

void Batch::replace(const Rows& before, const Rows& after) {
    for (auto& change : difference(before, after)) add(std::move(change));
}

Result<std::uint64_t> RowStore::next(Batch& batch, std::string_view counter) const {
    TRY(const auto last, read_number(routing_, counter));
    batch.add(number_change(counter, last + 1));
    return last + 1;
}

Status RowStore::commit(Batch batch, Write how) {
    for (auto& change : batch.changes) {
        if (!is_routing_row(change.key)) continue;
        const auto stored = routing_.find(change.key);
        change.before = stored == routing_.end() ? std::nullopt : std::optional(stored->second);
    }
    std::erase_if(batch.changes,
                  [](const RowChange& change) { return is_routing_row(change.key) && change.before == change.after; });
    // A recovery may stay queued until the process ends. etcd must not look older than the local copy then.
    if (batch.raises_version && how != Write::recovery && !batch.changes.empty()) {
        TRY(next(batch, kVersionNote));
    }
    // A new state stays empty until its first change, so that a move or restore can still take its place.
    if (!batch.changes.empty() && !routing_.contains(kFormatNote)) {
        auto format = format_change();
        format.before = format.after;  // A rollback keeps the counters, and they require the format.
        batch.changes.insert(batch.changes.begin(), std::move(format));
    }
    std::vector<RowChanges> steps;
    if (how != Write::atomic) {
        steps = in_steps(std::move(batch.changes));
    } else if (!batch.changes.empty()) {
        steps.push_back(std::move(batch.changes));
    }
    for (auto& step : steps) {
        TRY(how == Write::recovery ? backend_->write_when_possible(step) : backend_->write(step));
        std::erase_if(step, [](const RowChange& change) { return !is_routing_row(change.key); });
        apply_changes(step, routing_);
        for (const auto& change : step) has_advanced_ |= is_counter(change.key);
    }
    for (const auto& update : batch.on_commit) update();
    return ok();
}

}  // namespace penumbra::control
