#include "schema/schema_turns.h"

#include <algorithm>

namespace penumbra::schema {

Task<std::optional<SchemaTurns::Turn>> SchemaTurns::await_turn(Deadline by, bool is_next) {
    auto& shard = Shard::here();
    const auto mine = std::make_shared<Waiter>(Waiter{&shard, {}});
    bool waits = false;
    {
        const std::lock_guard lock(mutex_);
        waits = std::exchange(taken_, true);
        if (waits) waiting_.insert(is_next ? waiting_.begin() : waiting_.end(), mine);
    }
    if (waits) {
        const auto timer = shard.call_at(by.at, [this, mine] {
            if (give_up(mine)) mine->come.set(false);
        });
        const bool come = co_await mine->come;
        shard.cancel(timer);
        if (!come) co_return std::nullopt;
    }
    co_return std::optional<Turn>(std::in_place, *this);
}

bool SchemaTurns::give_up(const std::shared_ptr<Waiter>& waiter) {
    const std::lock_guard lock(mutex_);
    return std::erase(waiting_, waiter) > 0;
}

void SchemaTurns::leave() {
    const std::lock_guard lock(mutex_);
    if (waiting_.empty()) {
        taken_ = false;
        return;
    }
    // `taken_` stays true: the turn is handed on.
    const auto next = std::move(waiting_.front());
    waiting_.pop_front();
    next->shard->post([next] { next->come.set(true); });
}

}  // namespace penumbra::schema
