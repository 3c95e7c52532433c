#pragma once

#include <utility>

#include "control/model/refusals.h"
#include "runtime/gate.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

/// A command holds the gate, so that a stop waits for it. One that changes a migration also takes a turn.
struct CommandQueue {
    struct Turn {
        Gate::Hold hold;
        Turnstile::Turn turn;
    };
    /// Fails if Penumbra is stopping, or if too many commands wait.
    Task<Result<Turn>> enter() {
        auto hold = gate.try_hold();
        if (!hold) co_return stopping();
        auto turn = co_await turns.take();
        if (!turn) co_return too_many();
        co_return Turn{std::move(*hold), std::move(*turn)};
    }

    Gate gate;
    Turnstile turns;
};

}  // namespace penumbra::control
