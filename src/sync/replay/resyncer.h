#pragma once

#include <atomic>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "sync/reconcile/resync.h"
#include "sync/replay/executor.h"

namespace penumbra::sync {

/// Begins the reason of a resync that was rejected because of cql::Table::unreadable.
inline constexpr std::string_view kUnreadableTable = "unreadable table: ";

/// Runs the steps of a resync. It writes only what it has read from the primary, as a repair. One shard.
class Resyncer {
  public:
    Resyncer(const ReplayContext& context, Queue& queue) : context_(context), queue_(queue) {}

    Task<StepOutcome> read_serial(RunningStep step) { return for_each_table(std::move(step), &Resyncer::finish_paxos); }
    Task<StepOutcome> probe_replicas(RunningStep step) { return for_each_table(std::move(step), &Resyncer::probe); }
    Task<StepOutcome> compare(RunningStep step) { return for_each_table(std::move(step), &Resyncer::compare_rows); }
    Task<StepOutcome> reverse(RunningStep step);
    Task<StepOutcome> requeue(RunningStep step);
    Task<StepOutcome> add_follow_up(RunningStep step);

    std::uint64_t resyncs() const { return resyncs_; }
    std::uint64_t rows_read() const { return rows_read_; }

  private:
    /// One of an item's Rows, in a table that is the same on both clusters.
    struct Target {
        const RunningStep& step;
        const Rows& rows;
        Schemas schemas;
        ShapePtr shape;
    };
    /// What the callbacks of a comparison have found.
    struct Findings {
        bool awaits_primary = false;  ///< An unconfirmed write of the partition is pending.
        bool expires_now = false;     ///< A key-only row is at its end.
    };
    struct Mismatch {
        SteadyTime since, last_seen;
    };
    using TableStep = Task<StepOutcome> (Resyncer::*)(const Target*);

    Task<StepOutcome> for_each_table(RunningStep step, TableStep run);
    Task<StepOutcome> finish_paxos(const Target* target);
    Task<StepOutcome> probe(const Target* target);
    Task<StepOutcome> compare_rows(const Target* target);
    Task<StepOutcome> judge(const Target* target, const Result<Report>* result, Findings findings);
    Task<StepOutcome> renew_markers(const Target* target);
    Task<void> await_replica(const Target* target);
    Task<void> keep_at_risk(const Target* target);
    Task<void> resync_partition(const Target* target);

    Pair pair_of(const RunningStep& step) const;
    WorkOptions basic_options() const;
    void choose_undo(const Target& target, WorkOptions& work);
    void add_hidden_times(const Target& target, WorkOptions& work, Findings& findings);
    ListTimes pending_list_times(routing::ScopeId scope, const Rows& partition);
    bool is_undecided(const Item& item, const Rows& partition);
    bool has_unacknowledged(const Item& item, const Rows& rows) const;
    StepOutcome await_schema(const Rows& table, std::string error);
    StepOutcome outcome_on(const Rows& table, const Error& error);

    const ReplayContext& context_;
    Queue& queue_;
    /// The items of a table that differs between the clusters share one wait.
    std::map<std::pair<std::string, std::string>, Mismatch> mismatches_;
    std::set<std::tuple<routing::ScopeId, std::int64_t, Rows>> partitions_since_crash_;  ///< see resync_partition()
    SteadyTime replicas_away_until_{};                                                   ///< see AllReplicas
    std::atomic<std::uint64_t> resyncs_{0};
    std::atomic<std::uint64_t> rows_read_{0};
    Log log_{"sync"};
    LogLimit schema_limit_{Seconds(30)}, replica_limit_{Seconds(30)}, journal_limit_{Seconds(30)},
        hold_limit_{Seconds(30)};
};

}  // namespace penumbra::sync
