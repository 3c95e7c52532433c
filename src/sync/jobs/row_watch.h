#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "runtime/gate.h"
#include "sync/jobs/watch_pass.h"

namespace penumbra::sync {

/// Schedules the search for expired rows. A pass reads one table for all migrations. Lives on the scanner's shard.
///
/// The recorded keys have a worker of their own, and so have the cell removals and the scans of small tables, so that
/// none of them waits for a long scan.
class RowWatch {
  public:
    RowWatch(WatchedClusters clusters, RowWatchOptions options);
    RowWatch(const RowWatch&) = delete;

    void start();
    Task<void> stop();

  private:
    enum class Lane : std::uint8_t {
        recorded_rows,
        removals,
        small_tables,
        unlisted_tables,  ///< large ones that have rows with a hidden TTL
        swept_tables,     ///< large ones in which an application only removes cells
    };
    static constexpr std::array kLanes{Lane::recorded_rows, Lane::removals, Lane::small_tables, Lane::unlisted_tables,
                                       Lane::swept_tables};
    /// The passes of one kind over one table.
    struct Passes {
        std::optional<SteadyTime> due_at;
        std::optional<SteadyTime> ended_at;
        Nanos took{0};
        WatchPass::Findings findings;
    };
    struct Table {
        Lane scan_lane = Lane::small_tables;
        std::array<Passes, 3> passes;                 ///< by WatchPass::Kind
        std::array<std::int64_t, 2> dropped_at = {};  ///< by Side: the latest DROP of a column that has caused a scan

        Passes& of(WatchPass::Kind kind) { return passes[static_cast<std::size_t>(kind)]; }
    };
    /// The recorded keys of one table.
    struct Keys {
        std::size_t count = 0;
        bool are_served = false;  ///< clients read the copies of some
    };

    /// Follows the scopes, the schema and the records, and ends passes that should not go on.
    static Task<void> follow_changes(RowWatch* self);
    void update_scopes(const cql::Schema& schema);
    /// Rows keep a default TTL after it was changed.
    void note_default_ttls();
    /// The DROP of a column may take the last cell of any row, so its table is scanned.
    void note_dropped_columns(routing::Side side, const cql::Schema& schema);
    /// Marks the tables of a scope whose keys an earlier process or leader has recorded, or no release at all.
    void inherit(routing::ScopeId id, const ReplayScope& scope, const cql::Schema& schema) const;
    /// Computes when each pass is due.
    void schedule();
    Nanos pause_between_checks(const Checkpoint::TableName& name, const Keys& keys, const Passes& checks) const;
    static WatchPass::Kind kind_of(Lane lane);
    static Task<void> work(RowWatch* self, Lane lane);
    /// The table that is due first, and when.
    std::pair<Checkpoint::TableName, Deadline> next_table(Lane lane);
    Task<void> run_pass(Lane lane, Checkpoint::TableName name);

    const WatchedClusters clusters_;
    const RowWatchOptions options_;
    WatchedScopes scopes_;
    cql::SchemaPtr noted_schema_;       ///< of the source
    std::int64_t recording_since_ = 0;  ///< see Observation::Kind::records_key_only_rows
    std::int64_t updated_at_ = 0;       ///< `scopes_`, by the wall clock
    std::map<Checkpoint::TableName, Table> tables_;
    std::array<std::optional<StopSignal>, kLanes.size()> running_;  ///< by Lane: stops its pass
    Notifier scheduled_;
    Notifier pass_ended_;
    Log log_{"sync"};
    LogLimit failures_{Seconds(60)};
    StopSignal stop_;
    Gate gate_;
};

}  // namespace penumbra::sync
