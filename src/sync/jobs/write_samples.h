#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/notifier.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// What the partitions of one shadow read were found to be. Any thread.
struct ReadVerdict {
    std::atomic<std::size_t> equal{0};
    std::atomic<std::size_t> resynced{0};  ///< They differ, and the journal has their resyncs.
};

/// One statement that both clusters have acknowledged, or a partition for which they have given different answers.
struct WriteSample {
    routing::ScopeId scope;
    routing::Side primary = routing::Side::source;
    OwedResync row;
    std::uint64_t shape = 0;
    std::string statement = {};             ///< without values
    std::vector<std::string> columns = {};  ///< that it writes; empty for all
    std::int64_t timestamp = 0;
    bool is_on_quorum = true;  ///< on both clusters
    SteadyTime taken_at = {};
    /// A client's clock is wrong, so a tombstone that only one cluster has may hide the write. A difference is then no
    /// fault of the statement, unless both clusters have the write.
    bool may_be_hidden = false;
    std::shared_ptr<ReadVerdict> of_read = nullptr;
};

/// Passes samples from the request path to the WriteAudit, and the shapes that it found to differ back. Any thread.
class WriteSamples {
  public:
    static constexpr std::size_t kMaxWaiting = 256;

    /// Returns false, and counts the sample as dropped, if kMaxWaiting wait already.
    bool add(WriteSample sample);
    /// False while no WriteAudit runs, as on a follower.
    bool is_open() const { return is_open_.load(std::memory_order_relaxed); }
    /// Takes no lock, because the request path calls it.
    bool differs(std::uint64_t shape) const;
    /// Lets the request path skip differs().
    bool any_differs() const { return newest_differing_.load(std::memory_order_relaxed) != nullptr; }
    void mark_differing(std::uint64_t shape);
    std::vector<std::uint64_t> differing() const {
        std::vector<std::uint64_t> shapes;
        for (const auto* one = newest_differing_.load(); one != nullptr; one = one->previous)
            shapes.push_back(one->shape);
        return shapes;
    }
    /// Returns when the samples that were added before the call have been compared, or at the deadline.
    Task<void> await_compared(Deadline by, StopSignal* stop = nullptr);

    /// Closing drops the waiting samples.
    void set_open(bool is_open);
    /// Waits for a sample. Returns nothing after `stop`. Call finish() for each.
    Task<std::optional<WriteSample>> take(StopSignal* stop);
    enum class Compared : std::uint8_t { no, yes, read };
    void finish(Compared compared);

    std::uint64_t compared() const { return compared_; }
    std::uint64_t dropped() const { return dropped_; }

  private:
    struct DifferingShape {
        std::uint64_t shape;
        const DifferingShape* previous;
    };

    std::optional<WriteSample> pop();

    std::atomic<bool> is_open_{false};
    std::atomic<const DifferingShape*> newest_differing_{nullptr};
    std::atomic<std::uint64_t> added_{0}, finished_{0}, compared_{0}, dropped_{0};
    Notifier changed_;
    std::mutex mutex_;  // guards the rest
    std::deque<WriteSample> waiting_;
    std::deque<DifferingShape> differing_;  ///< only grows, so its elements keep their addresses
};

}  // namespace penumbra::sync
