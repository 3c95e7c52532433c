// epoll, poll, eventfd and timerfd.

#include "sim/os/kernel/events.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include "sim/os/kernel/clocks.h"
#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

namespace {

static_assert(POLLIN == EPOLLIN && POLLOUT == EPOLLOUT && POLLERR == EPOLLERR && POLLHUP == EPOLLHUP &&
              POLLRDHUP == EPOLLRDHUP);

Time deadline_in(int millis) {
    return millis < 0 ? kNever : Kernel::running()->scheduler().in(Millis(millis));
}

/// Sets `revents` and counts the entries that have any. Collects the queues on which they can change.
int poll_once(Kernel& system, std::span<pollfd> entries, std::vector<WaitQueue*>& queues) {
    int ready = 0;
    for (auto& entry : entries) {
        entry.revents = 0;
        if (entry.fd < 0) continue;
        if (!is_simulated(entry.fd)) system.unsupported("poll on a real descriptor");
        if (Descriptor* const target = system.descriptors().find(entry.fd)) {
            const auto mask = static_cast<std::uint32_t>(entry.events | POLLERR | POLLHUP);
            entry.revents = static_cast<short>(target->events() & mask);
            queues.push_back(&target->waiters());
        } else {
            entry.revents = POLLNVAL;
        }
        if (entry.revents != 0) ++ready;
    }
    return ready;
}

}  // namespace

extern "C" {

int epoll_create1(int flags) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(epoll_create1)(flags);
    return system->descriptors().open<Epoll>(system->program(), system->scheduler()).number();
}

int epoll_create(int size) noexcept {
    return size > 0 ? epoll_create1(0) : to_libc(-EINVAL);
}

int epoll_ctl(int descriptor, int operation, int watched, epoll_event* wanted) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(epoll_ctl)(descriptor, operation, watched, wanted);
    if (watched >= 0 && !is_simulated(watched)) system->unsupported("epoll on a real descriptor");
    return with<Epoll>(descriptor, [&](Epoll& epoll) {
        Descriptor* const target = system->descriptors().find(watched);
        if (!target) return -EBADF;
        if (operation == EPOLL_CTL_DEL) return epoll.remove(*target);
        if ((wanted->events & EPOLLONESHOT) != 0) system->unsupported("EPOLLONESHOT");
        return operation == EPOLL_CTL_ADD ? epoll.add(*target, *wanted) : epoll.modify(*target, *wanted);
    });
}

int epoll_wait(int descriptor, epoll_event* events, int capacity, int millis) {
    if (!Kernel::running()) return REAL(epoll_wait)(descriptor, events, capacity, millis);
    return with<Epoll>(descriptor, [&](Epoll& epoll) {
        return capacity > 0 ? epoll.wait({events, static_cast<std::size_t>(capacity)}, deadline_in(millis)) : -EINVAL;
    });
}

int poll(pollfd* entries, nfds_t count, int millis) {
    auto* system = Kernel::running();
    if (!system) return REAL(poll)(entries, count, millis);
    auto& scheduler = system->scheduler();
    scheduler.charge_call();
    const auto deadline = deadline_in(millis);
    for (;;) {
        std::vector<WaitQueue*> queues;
        const int ready = poll_once(*system, {entries, count}, queues);
        if (ready > 0 || deadline <= scheduler.now()) return ready;
        scheduler.wait(queues, deadline, "poll");
    }
}

int eventfd(unsigned count, int flags) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(eventfd)(count, flags);
    if ((flags & EFD_SEMAPHORE) != 0) system->unsupported("EFD_SEMAPHORE");
    auto& counter = system->descriptors().open<EventCounter>(system->program(), system->scheduler(), count);
    counter.set_blocking((flags & EFD_NONBLOCK) == 0);
    return counter.number();
}

int timerfd_create(int clock, int flags) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(timerfd_create)(clock, flags);
    if (clock != CLOCK_MONOTONIC) system->unsupported("a timerfd on another clock than CLOCK_MONOTONIC");
    auto& timer = system->descriptors().open<TimerDescriptor>(system->program(), system->scheduler());
    timer.set_blocking((flags & TFD_NONBLOCK) == 0);
    return timer.number();
}

int timerfd_settime(int descriptor, int flags, const itimerspec* setting, itimerspec* previous) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(timerfd_settime)(descriptor, flags, setting, previous);
    if (to_nanos(setting->it_interval) != Nanos(0)) system->unsupported("a timerfd with an interval");
    return with<TimerDescriptor>(descriptor, [&](TimerDescriptor& timer) {
        const auto value = to_nanos(setting->it_value);
        const auto at = (flags & TFD_TIMER_ABSTIME) != 0 ? deadline_at(CLOCK_MONOTONIC, setting->it_value)
                                                         : system->scheduler().in(value);
        const auto left = timer.set(value == Nanos(0) ? kNever : at);
        if (previous) *previous = {{}, to_timespec(left)};
        return 0;
    });
}

}  // extern "C"

}  // namespace penumbra::sim::libc
