#include "sync/jobs/write_samples.h"

#include <utility>

#include "runtime/shard.h"

namespace penumbra::sync {

bool WriteSamples::add(WriteSample sample) {
    {
        const std::lock_guard lock(mutex_);
        if (!is_open_ || waiting_.size() >= kMaxWaiting) {
            ++dropped_;
            return false;
        }
        waiting_.push_back(std::move(sample));
        ++added_;
    }
    changed_.notify();
    return true;
}

bool WriteSamples::differs(std::uint64_t shape) const {
    for (const auto* one = newest_differing_.load(); one != nullptr; one = one->previous) {
        if (one->shape == shape) return true;
    }
    return false;
}

void WriteSamples::mark_differing(std::uint64_t shape) {
    const std::lock_guard lock(mutex_);
    if (differs(shape)) return;
    differing_.push_back({shape, newest_differing_.load()});
    newest_differing_ = &differing_.back();
}

Task<void> WriteSamples::await_compared(Deadline by, StopSignal* stop) {
    const auto is_compared = [this, added = added_.load()] { return finished_ >= added; };
    co_await changed_.wait_until(by, is_compared, stop);
}

void WriteSamples::set_open(bool is_open) {
    {
        const std::lock_guard lock(mutex_);
        is_open_ = is_open;
        finished_ += waiting_.size();
        dropped_ += waiting_.size();
        waiting_.clear();
    }
    changed_.notify();
}

std::optional<WriteSample> WriteSamples::pop() {
    const std::lock_guard lock(mutex_);
    if (waiting_.empty()) return std::nullopt;
    auto sample = std::move(waiting_.front());
    waiting_.pop_front();
    return sample;
}

Task<std::optional<WriteSample>> WriteSamples::take(StopSignal* stop) {
    while (!stop->requested()) {
        const auto seen = changed_.version();
        if (auto sample = pop()) co_return sample;
        co_await changed_.wait(seen, Deadline::never(), stop);
    }
    co_return std::nullopt;
}

void WriteSamples::finish(Compared compared) {
    if (compared != Compared::read) ++(compared == Compared::yes ? compared_ : dropped_);
    ++finished_;
    changed_.notify();
}

}  // namespace penumbra::sync
