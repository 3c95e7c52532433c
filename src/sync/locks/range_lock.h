#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/result.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/async.h"
#include "runtime/notifier.h"
#include "sync/rows/token_range.h"

namespace penumbra::sync {

/// Orders the background writers of a token range. One for the process; any shard.
///
/// A resync finds a deletion by comparing, so it leaves a tombstone only over what the shadow has. A page that was read
/// before the deletion and written after the resync would restore the row. Each copy, repair and resync therefore holds
/// its range from before it reads the primary until after it writes. A resync first waits for all earlier holders.
///
/// Holders share a range: their writes carry the primary's timestamps and commute. Taking a range never waits, so it is
/// safe while clients are held. A holder must not wait for a resync, a rate limit or a paused job.
class RangeLock {
  public:
    struct Range {
        routing::Side shadow = routing::Side::target;
        routing::ScopeId scope;
        std::string keyspace;
        std::string table;
        TokenRange tokens;
        bool meets(const Range& other) const;
    };

    /// Releases its range when it is destroyed.
    class Guard {
      public:
        Guard() = default;
        Guard(Guard&& other) noexcept : lock_(std::exchange(other.lock_, nullptr)), ticket_(other.ticket_) {}
        Guard& operator=(Guard&&) = delete;
        ~Guard() {
            if (lock_ != nullptr) lock_->release(ticket_);
        }

      private:
        friend class RangeLock;
        Guard(RangeLock& lock, std::uint64_t ticket) : lock_(&lock), ticket_(ticket) {}
        RangeLock* lock_ = nullptr;
        std::uint64_t ticket_ = 0;
    };

    [[nodiscard]] Guard lock_shared(Range range);
    /// Returns when all earlier holders of overlapping ranges have released them. Errc::timeout: a holder is waiting
    /// out an outage. Errc::cancelled after `stop`.
    Task<Status> wait_for_holders(Range range, Deadline by, StopSignal* stop);

    /// Each holder has a ticket, in the order in which they came.
    std::uint64_t next_ticket() const;
    /// All holders with a lower ticket have released their ranges.
    std::uint64_t oldest_ticket() const;

  private:
    void release(std::uint64_t ticket);
    bool is_held(const Range& range, std::uint64_t before_ticket) const;

    Notifier released_;
    mutable std::mutex mutex_;
    std::map<std::uint64_t, Range> holders_;
    std::uint64_t next_ticket_ = 1;
};

}  // namespace penumbra::sync
