#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "cql/types/token.h"
#include "routing/phase.h"
#include "sync/evidence/observations.h"
#include "sync/evidence/timestamp_slots.h"

namespace penumbra::sync {

/// Tells which client writes may have different results on the two clusters because of their timestamp.
///
/// A repair, a conditional write or a refused write leaves timestamps on the shadow that the primary does not have. The
/// *floor* of a partition is the latest timestamp on either side of that difference. A write above it wins on both
/// clusters. The proxy has the rows of any other write compared.
///
/// A *stray* timestamp is one that the shadow got from a failed write or from a repair's own clock. Nothing can lower
/// it. Once that cluster is the primary, it would hide an earlier-dated write, so the proxy refuses such a write.
///
/// The next process or leader gets the lead and the strays as Observations. Only those take a lock. A client's write
/// makes one only if it raises the lead by a second.
///
/// Any thread. Times are microseconds, and `now` is the wall clock.
class TimestampFloors {
  public:
    /// A timestamp that is further from the clock is the application's choice, and not that of a wrong clock.
    static constexpr std::int64_t kMostSkew = 60'000'000;

    explicit TimestampFloors(std::shared_ptr<Observations> observations = std::make_shared<Observations>())
        : observations_(std::move(observations)) {}

    /// Takes what earlier processes have observed.
    void recall(std::int64_t now);
    /// Makes Observations of the latest strays, once for each epoch: a stray matters only after a change of the
    /// primary.
    void record_strays(std::uint64_t epoch, std::int64_t now);

    /// Records the timestamp that a client gave a write.
    void see(std::int64_t timestamp, std::int64_t now);
    /// How far a client's clock was ahead in the last minutes.
    std::int64_t lead(std::int64_t now) const { return lead_.get(now); }
    /// How long a switch to `side` waits, so that the slowest recent clock passes the strays there. Repairs make strays
    /// while such a clock is before `shadow_since`. Failed writes make them at any time, so the wait ends kMostSkew
    /// later.
    Micros switch_delay(routing::Side side, std::int64_t shadow_since, std::int64_t now) const;

    /// No token stands for all partitions. A floor does not rise much further than kMostSkew above the clock.
    void raise(std::optional<cql::Token> token, std::int64_t timestamp, std::int64_t now);
    /// Records that the floors before `now` are not known, since another process had them.
    void begin(std::int64_t now) { began_at_ = now; }
    /// Whether a write is at or below the floor of its partition. Without a token, only the floor of all partitions
    /// counts. A copy knows no tombstones from before `shadow_since`, and a clock that is ahead has dated them later.
    bool is_below(std::optional<cql::Token> token, std::int64_t timestamp, std::int64_t shadow_since,
                  std::int64_t now) const;
    /// A write with a later timestamp is below no floor and no stray.
    std::int64_t highest(std::int64_t shadow_since, std::int64_t now) const;

    void add_stray(routing::Side side, cql::Token token, std::int64_t timestamp, std::int64_t now);
    /// Call it when a cell of the cluster `from` is written to the other one. Its timestamp may be a stray.
    void pass_stray(routing::Side from, cql::Token token, std::int64_t timestamp, std::int64_t now);
    /// If this is false, is_below_stray() is false for every write.
    bool has_strays(routing::Side side, std::int64_t now) const { return on(side).latest.get(now) > now - kMostSkew; }
    bool is_below_stray(routing::Side side, cql::Token token, std::int64_t timestamp, std::int64_t now) const;

  private:
    static constexpr std::int64_t kPeriod = 3 * kMostSkew;

    /// The greatest of some durations, over the last one or two periods.
    class RecentMaximum {
      public:
        /// Returns the maximum that this period had before.
        std::int64_t raise(std::int64_t value, std::int64_t now);
        std::int64_t get(std::int64_t now) const;

      private:
        static constexpr int kValueBits = 32;
        std::array<std::atomic<std::int64_t>, 2> packed_{};  ///< each value below the number of its period
    };

    struct Strays {
        RisingTimestamp latest;
        RisingTimestamp of_all;  ///< the latest one that an earlier process had no room to record
        TimestampSlots slots;
    };
    const Strays& on(routing::Side side) const { return strays_[static_cast<std::size_t>(side)]; }

    const std::shared_ptr<Observations> observations_;
    RecentMaximum lead_, lag_;
    std::atomic<std::int64_t> began_at_{0};
    RisingTimestamp of_all_;
    RisingTimestamp highest_;
    TimestampSlots floors_;
    std::array<Strays, 2> strays_;
    std::atomic<std::uint64_t> recorded_epoch_{0};
};

}  // namespace penumbra::sync
