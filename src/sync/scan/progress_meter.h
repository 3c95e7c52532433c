#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "base/clock.h"
#include "sync/rows/report.h"
#include "sync/throttle/wait_note.h"

namespace penumbra::sync {

/// Sums up the tables of a scan and derives speed, share and time left. It gives no estimate unless every table has
/// one. The scan's shard updates it; any thread reads it.
class ProgressMeter {
  public:
    /// The time since the last call does not count if the job `is_paused`.
    void update(SteadyTime now, bool is_paused, std::vector<TableProgress> tables, const ReadCounts& read);
    Progress snapshot() const;
    /// For WorkOptions::note. Its text is Progress::waits.
    WaitNote* note() { return &note_; }

  private:
    /// The growth of a counter per second, over the last ten seconds.
    struct Rate {
        double total = 0;
        double per_second = 0;
    };
    struct TableRates {
        Rate rows, bytes;
    };

    SteadyTime updated_at_{};
    double active_seconds_ = 0;
    Rate rows_, rows_read_, bytes_read_, effort_;
    std::map<std::string, TableRates> tables_;

    WaitNote note_;
    mutable std::mutex mutex_;
    Progress progress_;
};

}  // namespace penumbra::sync
