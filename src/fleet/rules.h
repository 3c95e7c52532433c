#pragma once

#include "base/clock.h"

namespace penumbra::fleet {

/// The leader renews its lease, and members look at the store, this often.
constexpr Nanos kBeat = Millis(250);
/// A lease ends this long after the start of the renewal that gave it.
constexpr Nanos kLease = Seconds(1);
/// A member that has seen no renewal for this long may take over. The difference to kLease is room for clocks that run
/// at different rates: 100 ms in 1.1 s is far more than any of them drifts.
constexpr Nanos kSilence = Millis(1100);
/// A member that answers no beat this many times is removed.
constexpr int kSilentBeats = 20;
/// A member that left no more beats than this unanswered can take the lead.
constexpr int kAnsweredLately = 2;
/// What a proxy sends for a request reaches the cluster within this time or never, and it acknowledges no write that
/// is older. The first part is an assumption about the network (README.md).
constexpr Nanos kRequestLife = Seconds(15);
/// A member that is cut off goes on with scopes that do not move for this long.
constexpr Nanos kCutOff = Seconds(60);
/// After that a removed member that does not know it does no harm any more.
constexpr Nanos kForgotten = kCutOff + kRequestLife;
/// A process that was stopped for this long reads requests whose clients have given up.
constexpr Nanos kStopped = Seconds(5);
/// What is held for a change goes on after this time if the change was not sent to the store.
constexpr Nanos kLongestHold = Seconds(1);
/// A leader whose offer to hand over is not taken by then goes on, before other members miss it.
constexpr Nanos kOffer = Millis(500);

/// A store that was full for this long renews the lease by its answers: no member can write a takeover to it.
constexpr Nanos kFullFor = Millis(2200);
/// A member that has not heard the store for this long may have missed that it was full.
constexpr Nanos kStoreGap = Seconds(2);

}  // namespace penumbra::fleet
