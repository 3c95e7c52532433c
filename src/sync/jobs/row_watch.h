#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "runtime/gate.h"
#include "sync/jobs/watch_pass.h"

namespace penumbra::sync {

/// Schedules the scans of migrations that have no job: the search for expired rows, and the continuous verify. A pass
/// reads one table for all migrations. Lives on the scanner's shard.
///
/// Tables that take seconds have a worker of their own, so small tables with locks do not wait for them. The pause
/// between passes over a table doubles while no application uses the target and no row is about to expire.
class RowWatch {
  public:
    RowWatch(WatchedClusters clusters, RowWatchOptions options);
    RowWatch(const RowWatch&) = delete;

    void start();
    Task<void> stop();

  private:
    enum class Lane : std::uint8_t { small_tables, large_tables, verify };
    struct Table {
        Lane lane = Lane::small_tables;  ///< of the search for expired rows
        bool is_searched = false;
        SteadyTime searched_at{};
        Nanos pause{0};
        std::uint64_t requests = 0;  ///< RowWatchOptions::requests at the start of the last search
        bool has_rows_left = false;  ///< that cannot be deleted; they are retried less and less often
        std::optional<SteadyTime> verified_at;
    };
    struct Worker {
        std::optional<StopSignal> stop;  ///< of the pass that runs
        SteadyTime started_at{};
    };

    /// Follows the scopes and the schema, and ends passes that should not go on.
    static Task<void> follow_changes(RowWatch* self);
    void update_scopes();
    static Task<void> work(RowWatch* self, Lane lane);
    bool is_watched(Lane lane) const;
    /// The table that is most overdue.
    std::optional<Checkpoint::TableName> next_table(Lane lane);
    Task<void> run_pass(Lane lane, Checkpoint::TableName name);
    void schedule_search(Table& table, const WatchPass::Findings& findings, const Worker& worker) const;

    const WatchedClusters clusters_;
    const RowWatchOptions options_;
    WatchedScopes scopes_;
    std::size_t searched_scopes_ = 0;
    std::map<Checkpoint::TableName, Table> tables_;
    std::array<Worker, 3> workers_;  ///< by Lane
    Notifier changed_;
    Log log_{"sync"};
    LogLimit failures_{Seconds(60)};
    StopSignal stop_;
    Gate gate_;
};

}  // namespace penumbra::sync
