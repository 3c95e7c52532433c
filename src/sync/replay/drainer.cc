#include "sync/replay/drainer.h"

#include <utility>
#include <vector>

namespace penumbra::sync {

void Drainer::add(const QueuedPtr& queued) {
    const auto scope = queued->item->scope();
    queue_.wait(queued, Queue::Signal{Queue::Signal::Kind::drain, scope.value()});
    if (gathering_.insert(scope).second) tasks_.spawn(drain_scope(scope));
}

Task<void> Drainer::drain_scope(routing::ScopeId scope) {
    const auto& clock = Shard::here().clock();
    const auto interval = context_.options.drain_interval;
    co_await sleep(interval - clock.now().time_since_epoch() % interval, &stop_);
    gathering_.erase(scope);
    std::vector<std::pair<QueuedPtr, std::uint64_t>> waiters;
    for (auto& queued : queue_.take_waiters({Queue::Signal::Kind::drain, scope.value()})) {
        const auto claim = queued->mark.tick;
        waiters.emplace_back(std::move(queued), claim);
    }
    const auto by = Deadline::in(clock, interval / 2);
    const auto drained = co_await context_.traffic.settle(scope, nullptr, by);
    for (auto& [queued, claim] : waiters) {
        if (drained || stop_.requested()) {
            finish(queued, claim, drained.has_value());
        } else {
            tasks_.spawn(drain_rows(std::move(queued), claim));
        }
    }
}

Task<void> Drainer::drain_rows(QueuedPtr queued, std::uint64_t claim) {
    const auto by = context_.request_deadline();
    Status drained = ok();
    for (const auto& rows : queued->item->rows) {
        if (!drained) break;
        const auto schema = context_.other.schema();
        const auto* table = schema ? schema->table(rows.keyspace, rows.table) : nullptr;
        // The resync of a row includes the static columns, which a write to any row may change.
        if (table != nullptr && !table->of_kind(cql::ColumnKind::static_).empty()) table = nullptr;
        drained = co_await context_.traffic.settle(queued->item->scope(), place_of({&rows, 1}, table), by);
    }
    finish(queued, claim, drained.has_value());
}

void Drainer::finish(const QueuedPtr& queued, std::uint64_t claim, bool is_drained) {
    using enum ItemProgress::Stage;
    if (queued->state != QueuedItem::State::waiting) return;
    auto& stage = queued->progress.stage;
    if (is_drained && queued->mark.tick == claim && (stage == claimed || stage == prepared)) {
        stage = drained;
        queued->barrier = context_.journal.next_id();
    }
    queue_.check(queued);
    woken_.notify();
}

}  // namespace penumbra::sync
