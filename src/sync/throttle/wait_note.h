#pragma once

#include <cstddef>
#include <mutex>
#include <string>
#include <utility>

namespace penumbra::sync {

/// Why a job waits or goes slowly, as a sentence for people. Told on the job's shard, read on any thread.
class WaitNote {
  public:
    /// One request that waits for a cluster, from its first say() to its end.
    class Wait {
      public:
        explicit Wait(WaitNote* note) : note_(note) {}
        Wait(const Wait&) = delete;
        ~Wait() {
            if (said_) note_->ended();
        }
        void say(std::string why) {
            if (note_ == nullptr) return;
            note_->waits(std::move(why), !std::exchange(said_, true));
        }

      private:
        WaitNote* note_;
        bool said_ = false;
    };

    /// Why fewer portions run than could; empty: for no reason.
    void pace(std::string why) {
        const std::lock_guard lock(mutex_);
        pace_ = std::move(why);
    }
    /// Empty: it does not wait.
    std::string text() const {
        const std::lock_guard lock(mutex_);
        return waiting_ > 0 ? outage_ : pace_;
    }

  private:
    void waits(std::string why, bool is_new) {
        const std::lock_guard lock(mutex_);
        outage_ = std::move(why);
        waiting_ += is_new ? 1 : 0;
    }
    void ended() {
        const std::lock_guard lock(mutex_);
        --waiting_;
    }

    mutable std::mutex mutex_;
    std::size_t waiting_ = 0;
    std::string outage_, pace_;
};

}  // namespace penumbra::sync
