#pragma once

#include <cstddef>
#include <cstdint>

#include "runtime/async.h"
#include "runtime/permits.h"
#include "sync/throttle/job_pace.h"

namespace penumbra::sync {

/// Returns once the job is not paused, or `stop` is requested. `pace` may be null.
Task<void> until_resumed(const JobPace* pace, StopSignal* stop);

/// Keeps a run below a number of rows per second, and below a number of portions at work. One shard.
class Pace {
  public:
    /// `at_work`: of which a caller of take() holds one, and gives it to others while it waits. `live`: its rate wins
    /// over `rows_per_second`, also for callers that wait already. Both may be null. `shards`: on so many there is a
    /// Pace, and each has its share of the rate.
    explicit Pace(std::uint64_t rows_per_second, Permits* at_work = nullptr, const JobPace* live = nullptr,
                  std::size_t shards = 1)
        : rate_(rows_per_second), at_work_(at_work), live_(live), shards_(static_cast<double>(shards)) {}
    /// After so many rows. Waits until more are due.
    Task<void> take(std::uint64_t rows, StopSignal* stop);

  private:
    Task<void> wait_for(std::uint64_t rows, StopSignal* stop);
    double rate() const;
    void look(double rate);

    std::uint64_t rate_;
    Permits* at_work_;
    const JobPace* live_;
    double shards_;

    double taken_ = 0;  ///< rows, since the start
    double due_ = 0;    ///< of these: those whose time has come; at most a second's worth more than were taken
    SteadyTime looked_at_{};
};

}  // namespace penumbra::sync
