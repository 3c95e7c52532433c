#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "base/capacities.h"
#include "runtime/notifier.h"

namespace penumbra::proxy {

/// The latest users that have lost their role or its LOGIN. Each shard closes their connections, because the cluster
/// that does not know them would go on serving these. Any thread.
class DroppedUsers {
  public:
    void add(std::string user) {
        const std::lock_guard lock(mutex_);
        users_.push_back(std::move(user));
        if (users_.size() > capacities().dropped_users) users_.pop_front();
        ++added_;
        changed_.notify();
    }
    const Notifier& changed() const { return changed_; }
    /// Returns the users that were added after the first `seen`, and advances `seen`. Takes no lock if there are none.
    std::set<std::string> since(std::uint64_t& seen) const {
        std::set<std::string> fresh;
        if (seen == added_) return fresh;
        const std::lock_guard lock(mutex_);
        for (auto user = users_.rbegin(); user != users_.rend() && seen < added_; ++user, ++seen) fresh.insert(*user);
        for (; seen < added_; ++seen) count_exceeded(Capacity::dropped_users);
        return fresh;
    }

  private:
    mutable std::mutex mutex_;
    std::deque<std::string> users_;
    std::atomic<std::uint64_t> added_ = 0;
    Notifier changed_;
};

}  // namespace penumbra::proxy
