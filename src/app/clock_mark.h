#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>

#include "control/monitors/clock_watch.h"
#include "runtime/async.h"
#include "runtime/gate.h"
#include "storage/file_system.h"

namespace penumbra::app {

/// Stores the server's wall time once a second. The next process thus knows up to when this one has dated writes,
/// whether they are pending or not. Control shard.
class ClockMark {
  public:
    explicit ClockMark(const std::filesystem::path& directory) : path_(directory / "clock") {}

    /// The time that an earlier process has stored, in microseconds. 0 if there is none. Blocks on the disk.
    std::int64_t read() const;
    /// `clocks` must outlive stop().
    void start(const control::ClockWatch& clocks) { gate_.spawn(run(&clocks)); }
    Task<void> stop();

  private:
    Task<void> run(const control::ClockWatch* clocks);
    Status store(std::int64_t wall_micros);

    const std::filesystem::path path_;
    std::shared_ptr<storage::File> file_;  ///< Only `disk_` uses it.
    Worker disk_{"clock"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::app
