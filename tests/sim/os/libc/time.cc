// Clocks and sleeps.

#include <sched.h>
#include <sys/time.h>
#include <unistd.h>

#include "sim/os/kernel/clocks.h"
#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

namespace {

/// A thread that yields waits for another one, which may need a timer to fire first.
constexpr Micros kYieldPause{20};

/// What the clock shows at virtual time zero.
Nanos origin_of(Kernel& system, clockid_t clock) {
    switch (clock) {
        case CLOCK_REALTIME:
        case CLOCK_REALTIME_COARSE:
        case CLOCK_TAI:
            return wall_origin(system.machine());
        case CLOCK_MONOTONIC:
        case CLOCK_MONOTONIC_COARSE:
        case CLOCK_MONOTONIC_RAW:
            return kSteadyOrigin;
        case CLOCK_BOOTTIME:
            return kSteadyOrigin - system.machine().boot_clock_lag;
        default:
            system.unsupported("the clock " + std::to_string(clock));
    }
}

timespec read_clock(Kernel& system, clockid_t clock) {
    system.scheduler().charge_call();
    // Computing takes no virtual time.
    if (clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID) return {};
    return to_timespec(origin_of(system, clock) + system.scheduler().now());
}

int sleep_for(Nanos duration) {
    auto& scheduler = Kernel::running()->scheduler();
    scheduler.sleep_until(scheduler.in(duration));
    return 0;
}

}  // namespace

Time deadline_at(clockid_t clock, const timespec& time) {
    const auto shown = to_nanos(time);
    return shown == kNever ? kNever : shown - origin_of(*Kernel::running(), clock);
}

extern "C" {

int clock_gettime(clockid_t clock, timespec* time) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(clock_gettime)(clock, time);
    *time = read_clock(*system, clock);
    return 0;
}

int gettimeofday(timeval* time, void* zone) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(gettimeofday)(time, zone);
    const auto now = read_clock(*system, CLOCK_REALTIME);
    *time = {now.tv_sec, now.tv_nsec / 1000};
    return 0;
}

time_t time(time_t* copy) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(time)(copy);
    const auto now = read_clock(*system, CLOCK_REALTIME).tv_sec;
    if (copy) *copy = now;
    return now;
}

int nanosleep(const timespec* duration, timespec* left) {
    return Kernel::running() ? sleep_for(to_nanos(*duration)) : REAL(nanosleep)(duration, left);
}

int clock_nanosleep(clockid_t clock, int flags, const timespec* time, timespec* left) {
    auto* system = Kernel::running();
    if (!system) return REAL(clock_nanosleep)(clock, flags, time, left);
    if ((flags & TIMER_ABSTIME) == 0) return sleep_for(to_nanos(*time));
    system->scheduler().sleep_until(deadline_at(clock, *time));
    return 0;
}

int usleep(useconds_t micros) {
    return Kernel::running() ? sleep_for(Micros(micros)) : REAL(usleep)(micros);
}

unsigned sleep(unsigned seconds) {
    return Kernel::running() ? static_cast<unsigned>(sleep_for(Seconds(seconds))) : REAL(sleep)(seconds);
}

int pause() {
    return Kernel::running() ? sleep_for(kNever) : REAL(pause)();
}

int sched_yield() noexcept {
    return Kernel::running() ? sleep_for(kYieldPause) : REAL(sched_yield)();
}

}  // extern "C"

}  // namespace penumbra::sim::libc
