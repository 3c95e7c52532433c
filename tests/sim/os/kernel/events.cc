#include "sim/os/kernel/events.h"

#include <algorithm>
#include <cstring>

namespace penumbra::sim::kernel {

int Epoll::add(Descriptor& target, const epoll_event& wanted) {
    if (!interests_.try_emplace(target.number(), Interest{&target, wanted}).second) return -EEXIST;
    target.epolls_.push_back(this);
    on_events(target, target.events());
    return 0;
}

int Epoll::modify(Descriptor& target, const epoll_event& wanted) {
    const auto found = interests_.find(target.number());
    if (found == interests_.end()) return -ENOENT;
    found->second.wanted = wanted;
    // This reports an edge again. Asio interrupts its reactor in this way.
    on_events(target, target.events());
    return 0;
}

int Epoll::remove(Descriptor& target) {
    const auto found = interests_.find(target.number());
    if (found == interests_.end()) return -ENOENT;
    std::erase(candidates_, &found->second);
    interests_.erase(found);
    std::erase(target.epolls_, this);
    return 0;
}

void Epoll::on_close() {
    while (!interests_.empty()) remove(*interests_.begin()->second.target);
}

void Epoll::on_events(const Descriptor& target, std::uint32_t occurred) {
    Interest& interest = interests_.at(target.number());
    if ((interest.mask() & occurred) == 0) return;
    if (!interest.is_candidate) candidates_.push_back(&interest);
    interest.is_candidate = true;
    notify(EPOLLIN);
}

std::uint32_t Epoll::events() const {
    const auto is_ready = [](const Interest* interest) { return (interest->target->events() & interest->mask()) != 0; };
    return std::ranges::any_of(candidates_, is_ready) ? EPOLLIN : 0U;
}

std::size_t Epoll::collect(std::span<epoll_event> out) {
    std::size_t count = 0;
    for (auto left = candidates_.size(); left > 0 && count < out.size(); --left) {
        Interest& interest = *candidates_.front();
        candidates_.pop_front();
        const auto ready = interest.target->events() & interest.mask();
        if (ready != 0) out[count++] = {ready, interest.wanted.data};
        interest.is_candidate = ready != 0 && (interest.wanted.events & EPOLLET) == 0;
        if (interest.is_candidate) candidates_.push_back(&interest);
    }
    return count;
}

int Epoll::wait(std::span<epoll_event> out, Time deadline) {
    // A loop that never has to wait must still let other threads run.
    if (!candidates_.empty() || deadline <= scheduler_.now()) scheduler_.yield();
    for (;;) {
        if (!is_open()) return -EBADF;
        const auto count = collect(out);
        if (count > 0 || deadline <= scheduler_.now()) return static_cast<int>(count);
        scheduler_.wait(waiters(), deadline, "epoll");
    }
}

ssize_t EventCounter::read(std::span<char> into) {
    if (into.size() < sizeof count_) return -EINVAL;
    while (count_ == 0) {
        if (!is_open()) return -EBADF;
        if (!is_blocking()) return -EAGAIN;
        scheduler_.wait(waiters(), kNever, "an eventfd or a timerfd");
    }
    std::memcpy(into.data(), &count_, sizeof count_);
    count_ = 0;
    return sizeof count_;
}

ssize_t EventCounter::write(std::string_view bytes) {
    std::uint64_t added = 0;
    if (bytes.size() < sizeof added) return -EINVAL;
    std::memcpy(&added, bytes.data(), sizeof added);
    count_ += added;
    notify(EPOLLIN);
    scheduler_.maybe_preempt();
    return sizeof added;
}

Nanos TimerDescriptor::set(Time at) {
    const auto left = timer_ ? std::max(timer_->at - scheduler_.now(), Nanos(1)) : Nanos(0);
    scheduler_.cancel(timer_);
    count_ = 0;
    if (at == kNever) return left;
    timer_ = scheduler_.call_at(at, [this] {
        timer_.reset();
        count_ = 1;
        notify(EPOLLIN);
    });
    return left;
}

}  // namespace penumbra::sim::kernel
