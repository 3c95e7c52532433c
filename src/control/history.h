#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string_view>

#include "control/failover/dependencies.h"
#include "control/failover/health_monitor.h"
#include "control/jobs/jobs.h"
#include "control/store/book.h"
#include "metrics/cells.h"

namespace penumbra::control {

/// The last hours of the dashboard's charts, in memory. It has only totals, so its size does not grow with the
/// migrations, and a viewer may see all of it. Lives on the control shard.
class History {
  public:
    static constexpr Seconds kStep{5};
    static constexpr Seconds kSpan = std::chrono::hours(4);
    static constexpr std::size_t kMostMarks = 200;

    /// The step that ends at `at`. Rates are per second.
    struct Sample {
        WallMicros at = 0;
        double requests = 0;
        double errors = 0;
        double job_rows = 0;
        std::uint64_t pending = 0;                     ///< the most that a poll has seen
        std::array<std::optional<Nanos>, 2> p99 = {};  ///< by Side; empty if the cluster has answered nothing
    };

    struct Mark {
        enum class Kind : std::uint8_t { switch_, failover, down, up };
        WallMicros at = 0;
        Kind kind = Kind::switch_;
        routing::Side cluster = routing::Side::source;  ///< the new primary, or the one that went down or came back
        std::size_t migrations = 0;                     ///< whose primary has changed
    };

    History(const Book& book, const Jobs& jobs, const HealthMonitor& health, const Surroundings& with)
        : book_(book), jobs_(jobs), health_(health), with_(with) {}

    /// Call it several times in each step.
    Task<void> poll();
    /// Call both when a cluster or a migration has changed.
    void mark_outages();
    void mark_switches();
    /// Both have the oldest first.
    const std::deque<Sample>& samples() const { return samples_; }
    const std::deque<Mark>& marks() const { return marks_; }

  private:
    struct Counters {
        SteadyTime at{};
        std::uint64_t requests = 0;
        std::uint64_t errors = 0;
        std::array<metrics::HistogramSnapshot, 2> answers = {};
    };

    void add_mark(Mark mark);
    void add_sample(const Counters& before, const Counters& now);

    const Book& book_;
    const Jobs& jobs_;
    const HealthMonitor& health_;
    const Surroundings& with_;
    std::deque<Sample> samples_;
    std::deque<Mark> marks_;
    std::optional<Counters> counters_;  ///< at the start of the current step
    std::uint64_t most_pending_ = 0;    ///< in the current step
    std::array<bool, 2> is_down_ = {};
    std::map<routing::ScopeId, WallMicros> marked_switches_;
};

std::string_view to_string(History::Mark::Kind kind);

}  // namespace penumbra::control
