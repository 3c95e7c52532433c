#include "sync/replay/queue.h"

#include <algorithm>
#include <iterator>

namespace penumbra::sync {

using ItemState = QueuedItem::State;

QueuedPtr Queue::add(ItemPtr item) {
    auto& queued = items_[{item->scope(), item->id()}];
    queued = std::make_shared<QueuedItem>(QueuedItem{.item = std::move(item), .changed_at = tick()});
    unchecked_.push_back(queued);
    return queued;
}

void Queue::refresh() {
    for (auto* index : {&writes_, &follow_ups_}) {
        auto changes = index->refresh(ItemIndex::Sweep::at_once);
        for (const auto& item : changes.removed) {
            const auto ended = items_.extract({item->scope(), item->id()});
            if (!ended) continue;
            ended.mapped()->state = ItemState::removed;
            changes_.removed.push_back(ended.mapped());
            wake({Signal::Kind::item, item->id().value()});
        }
        for (auto& item : changes.added) changes_.added.push_back(add(std::move(item)));
        std::ranges::move(changes.unreadable, std::back_inserter(changes_.unreadable));
    }
}

void Queue::remove(const QueuedPtr& queued) {
    const auto& item = *queued->item;
    queued->state = ItemState::removed;
    (item.kind == Item::Kind::follow_up ? follow_ups_ : writes_).remove(item.id());
    wake({Signal::Kind::item, item.id().value()});
    items_.erase({item.scope(), item.id()});
}

std::vector<QueuedPtr> Queue::restart(routing::ScopeId scope) {
    std::vector<QueuedPtr> replaced;
    for (auto at = items_.lower_bound({scope, {}}); at != items_.end() && at->first.first == scope; ++at) {
        replaced.push_back(at->second);
        at->second->state = ItemState::removed;
        add(at->second->item);
    }
    return replaced;
}

QueuedPtr Queue::find(routing::ScopeId scope, journal::EntryId id) const {
    const auto found = items_.find({scope, id});
    return found == items_.end() ? nullptr : found->second;
}

QueuedPtr Queue::find_if(std::optional<routing::ScopeId> scope,
                         const std::function<bool(const QueuedItem&)>& accepts) const {
    for (auto at = items_.lower_bound({scope.value_or(routing::ScopeId(0)), {}});
         at != items_.end() && (!scope || at->first.first == *scope); ++at) {
        if (accepts(*at->second)) return at->second;
    }
    return nullptr;
}

void Queue::check(const QueuedPtr& queued) {
    if (queued->state == ItemState::removed || queued->state == ItemState::unchecked) return;
    queued->state = ItemState::unchecked;
    unchecked_.push_back(queued);
}

QueuedPtr Queue::next_unchecked() {
    while (!unchecked_.empty()) {
        auto queued = std::move(unchecked_.front());
        unchecked_.pop_front();
        if (queued->state != ItemState::unchecked) continue;
        queued->state = ItemState::waiting;
        return queued;
    }
    return nullptr;
}

void Queue::wait(const QueuedPtr& queued, Signal signal) {
    queued->state = ItemState::waiting;
    waiters_[signal].push_back(queued);
}

void Queue::wait(const QueuedPtr& queued, const Step& step) {
    if (step.awaits == Step::Awaits::item) {
        wait(queued, Signal{Signal::Kind::item, step.item.value()});
    } else if (step.awaits == Step::Awaits::time) {
        queued->state = ItemState::waiting;
        timers_.emplace(step.until, queued);
    } else {
        wait(queued, Signal{step.awaits == Step::Awaits::load ? Signal::Kind::load : Signal::Kind::state});
    }
}

std::vector<QueuedPtr> Queue::take_waiters(Signal signal) {
    std::vector<QueuedPtr> taken;
    const auto found = waiters_.extract(signal);
    if (!found) return taken;
    for (const auto& waiter : found.mapped()) {
        if (auto queued = waiter.lock(); queued && queued->state == ItemState::waiting)
            taken.push_back(std::move(queued));
    }
    return taken;
}

void Queue::wake(Signal signal) {
    for (const auto& queued : take_waiters(signal)) check(queued);
}

void Queue::wake_due(SteadyTime now) {
    while (next_due() <= now) {
        const auto queued = timers_.extract(timers_.begin()).mapped().lock();
        if (queued && queued->state == ItemState::waiting) check(queued);
    }
}

}  // namespace penumbra::sync
