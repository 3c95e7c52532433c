#pragma once

#include <deque>
#include <map>

#include <sys/epoll.h>

#include "sim/os/kernel/descriptor.h"

namespace penumbra::sim::kernel {

/// epoll(7), edge-triggered and level-triggered.
class Epoll final : public Descriptor {
  public:
    using Descriptor::Descriptor;

    int add(Descriptor& target, const epoll_event& wanted);
    int modify(Descriptor& target, const epoll_event& wanted);
    int remove(Descriptor& target);
    int wait(std::span<epoll_event> out, Time deadline);
    void on_events(const Descriptor& target, std::uint32_t occurred);
    std::uint32_t events() const override;

  private:
    struct Interest {
        Descriptor* target;
        epoll_event wanted;
        bool is_candidate = false;

        std::uint32_t mask() const { return wanted.events | EPOLLERR | EPOLLHUP; }
    };

    void on_close() override;
    std::size_t collect(std::span<epoll_event> out);

    std::map<int, Interest> interests_;
    std::deque<Interest*> candidates_;  // may have events to report
};

/// eventfd(2), without EFD_SEMAPHORE.
class EventCounter : public Descriptor {
  public:
    EventCounter(Scheduler& scheduler, std::uint64_t count) : Descriptor(scheduler), count_(count) {}

    ssize_t read(std::span<char> into) override;
    ssize_t write(std::string_view bytes) override;
    std::uint32_t events() const override { return EPOLLOUT | (count_ > 0 ? EPOLLIN : 0U); }

  protected:
    std::uint64_t count_;
};

/// timerfd(2) on the steady clock, without an interval.
class TimerDescriptor final : public EventCounter {
  public:
    explicit TimerDescriptor(Scheduler& scheduler) : EventCounter(scheduler, 0) {}

    /// kNever disarms the timer. Returns the time that was left of the previous setting.
    Nanos set(Time at);
    ssize_t write(std::string_view) override { return -EINVAL; }
    std::uint32_t events() const override { return count_ > 0 ? EPOLLIN : 0U; }

  private:
    void on_close() override { scheduler_.cancel(timer_); }

    std::optional<TimerKey> timer_;
};

}  // namespace penumbra::sim::kernel
