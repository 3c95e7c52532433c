#pragma once

#include <optional>
#include <utility>

#include "runtime/permits.h"

namespace penumbra {

/// Lets one coroutine of a shard through at a time, in the order in which they came.
class Turnstile {
  public:
    class Turn {
      public:
        explicit Turn(Turnstile& of) : of_(&of) {}
        Turn(Turn&& other) noexcept : of_(std::exchange(other.of_, nullptr)) {}
        Turn& operator=(Turn&&) = delete;
        ~Turn() {
            if (of_) of_->permit_.give(1);
        }

      private:
        Turnstile* of_;
    };

    /// Nothing when `max_waiting` stand in line already.
    Task<std::optional<Turn>> take(std::size_t max_waiting = 64) {
        if (permit_.used() > 0 && permit_.waiting() >= max_waiting) co_return std::nullopt;
        co_await permit_.take(1);
        co_return std::optional<Turn>(std::in_place, *this);
    }

  private:
    Permits permit_{1};
};

}  // namespace penumbra
