#pragma once

#include <ctime>

#include "sim/os/kernel/machine.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::kernel {

/// What the steady clocks show when the simulation starts. It is not zero, because code takes a default SteadyTime for
/// a time long ago.
inline constexpr Nanos kSteadyOrigin = std::chrono::hours(240);

/// The machine's wall clock minus the virtual time.
inline Nanos wall_origin(const Machine& machine) {
    return kEpoch + machine.clock_offset;
}

inline timespec to_timespec(Nanos time) {
    return {time.count() / 1'000'000'000, time.count() % 1'000'000'000};
}

/// Saturates at kNever.
inline Nanos to_nanos(const timespec& time) {
    constexpr auto kLargest = std::chrono::duration_cast<Seconds>(kNever).count();
    return time.tv_sec >= kLargest ? kNever : Seconds(time.tv_sec) + Nanos(time.tv_nsec);
}

}  // namespace penumbra::sim::kernel
