#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "base/clock.h"
#include "storage/disk_room.h"

namespace penumbra::control {

/// Tells how long the journal could store every shadowed write, at the rate of the last minute. It reads no clock.
/// After a minute without writes it starts again, so the idle time does not hide the rate of a new load.
class JournalCover {
  public:
    /// `demand` is proxy::JournalDemand::sum(), which never falls.
    void see(std::uint64_t demand, SteadyTime now);
    /// Nothing without writes, and in the first seconds of a load.
    std::optional<double> bytes_per_second() const;
    /// Whole seconds until the quota or the disk is full. `quota` is 0 if it is not known.
    std::optional<double> seconds(std::uint64_t quota, std::uint64_t on_disk,
                                  const storage::DiskRoom::Look& disk) const;

  private:
    static constexpr Nanos kWindow = Seconds(60);
    static constexpr Nanos kShortestWindow = Seconds(2);
    static constexpr Nanos kSampleInterval = Seconds(1);

    struct Sample {
        std::uint64_t demand;
        SteadyTime at;
    };
    std::deque<Sample> samples_;  ///< the oldest first
};

}  // namespace penumbra::control
