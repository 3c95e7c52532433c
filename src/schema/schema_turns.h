#pragma once

#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "runtime/async.h"

namespace penumbra::schema {

/// Lets one schema change of the process through at a time, in the order in which they came: two at once could reach
/// the two clusters in different orders. Any shard; a coroutine that waits is woken, and costs nothing meanwhile.
class SchemaTurns {
  public:
    /// The right to change the schema, while it lives. May end on any thread.
    class Turn {
      public:
        explicit Turn(SchemaTurns& of) : of_(&of) {}
        Turn(Turn&& other) noexcept : of_(std::exchange(other.of_, nullptr)) {}
        Turn& operator=(Turn&& other) noexcept {
            std::swap(of_, other.of_);
            return *this;
        }
        ~Turn() {
            if (of_) of_->leave();
        }

      private:
        SchemaTurns* of_;
    };

    SchemaTurns() = default;
    SchemaTurns(const SchemaTurns&) = delete;

    /// Nothing when the turn has not come by then.
    Task<std::optional<Turn>> take(Deadline by) { return await_turn(by, false); }
    /// The same, ahead of those who wait. Clients with many schema changes must not keep a migration waiting.
    Task<std::optional<Turn>> take_next(Deadline by) { return await_turn(by, true); }

  private:
    struct Waiter {
        Shard* shard;
        OneShot<bool> come;
    };
    Task<std::optional<Turn>> await_turn(Deadline by, bool is_next);
    void leave();
    /// False: its turn has been handed to it already.
    bool give_up(const std::shared_ptr<Waiter>& waiter);

    std::mutex mutex_;  // guards the rest
    bool taken_ = false;
    std::deque<std::shared_ptr<Waiter>> waiting_;
};

}  // namespace penumbra::schema
