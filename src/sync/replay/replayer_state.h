#pragma once

// Inside of Replayer: replayer.cc has its loop and what is sent, replayer_resync.cc what is read back.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/capacities.h"
#include "base/log.h"
#include "runtime/async.h"
#include "runtime/gate.h"
#include "sync/io/work.h"
#include "sync/locks/shared_drain.h"
#include "sync/pending/late_writes.h"
#include "sync/pending/owed_lookup.h"
#include "sync/pending/owed_write.h"
#include "sync/reconcile/counter_settling.h"
#include "sync/reconcile/resync.h"
#include "sync/replay/effect_queue.h"
#include "sync/replay/replayer.h"
#include "sync/replay/resync_checkpoints.h"
#include "sync/throttle/rate_limiter.h"

namespace penumbra::sync {

/// What became of one entry.
enum class Outcome : std::uint8_t {
    settled,
    set_aside,
    later,  ///< the cluster does not take anything now
    again,  ///< this one did not work out; others may
    waits,  ///< its time has not come
    kept,   ///< somebody else's to settle, or stopped
};

inline bool is_stopping(const Error& error) {
    return error.code == Errc::cancelled || error.code == Errc::shutting_down;
}

inline bool is_range(const Owed& work) {
    const auto* order = std::get_if<OwedResync>(&work);
    return order != nullptr && order->partition_key.empty();
}

inline CounterSettling::Row counter_row(routing::ScopeId scope, const OwedResync& order) {
    return {scope, order.keyspace, order.table, order.partition_key, order.range};
}

struct Replayer::State {
    State(journal::Journal& j, GuardedSession o, GuardedSession x, LiveTraffic& t, RangeLock& i, ReplayOptions r)
        : journal(j),
          owed(o),
          other(x),
          traffic(t),
          range_lock(i),
          options(std::move(r)),
          lookup(j, options.stream),
          settling(options.late_writes),
          pace(options.per_second) {}

    journal::Journal& journal;
    GuardedSession owed;
    GuardedSession other;
    LiveTraffic& traffic;
    RangeLock& range_lock;
    ReplayOptions options;
    const std::int64_t started_at = Clock::system().wall_micros();
    Log log{"sync"};
    LogLimit pause_limit{Seconds(30)}, schema_limit{Seconds(30)}, refusal_limit{Seconds(30)};
    Gate gate;
    StopSignal stop;
    /// For the log.
    std::string_view cluster_name() const { return options.stream == 0 ? "source" : "target"; }
    std::string name_of(routing::ScopeId scope) const {
        const auto known = options.scope_of ? options.scope_of(scope) : std::nullopt;
        return known && !known->name.empty() ? known->name : "all others";
    }
    struct Job;
    /// Of an entry that did not work out.
    struct Tries {
        std::size_t unclear = 0;                        ///< said neither "later" nor "never"
        std::optional<SteadyTime> schema_unlike_since;  ///< its table was not the same on both clusters
        /// Of an order: no younger statement can have been on the primary before what it is for.
        std::optional<journal::EntryId> statements_until;
        std::optional<SteadyTime> overdue_since;  ///< see expiry_of()
        std::shared_ptr<Checkpoint> checkpoint;   ///< of a range; valid until the order stands for more writes
        std::int64_t lists_failed_at = 0;         ///< of a logged batch, in wall microseconds
        bool is_resynced = false;                 ///< a statement that is not sent any more
        bool is_delivered = false;                ///< a retried statement that only its resync keeps pending
        bool is_half_done = false;                ///< see mark_half_done()
        bool stuck = false;                       ///< not taken: others go first
        SteadyTime not_before{};                  ///< others of its scope were taken meanwhile: it alone waits,
        Nanos pause{0};                           ///< each time longer
        std::size_t replicas_failed = 0;          ///< times, others being taken in between
        std::uint64_t settled_before = 0;         ///< of all, when they last did
    };
    std::unordered_map<journal::EntryId, Tries> tries;
    std::size_t stuck = 0;  // how many of these are
    /// Tables that differ between the clusters. Their entries share one wait, also those that get their turn late.
    std::map<std::pair<std::string, std::string>, SteadyTime> mismatched_since;
    SteadyTime tries_seen_at{};
    void forget_tries(journal::EntryId id);
    /// Of entries that are no longer owed, now and then: a cancel forgets them without a word to us.
    void forget_old_tries();

    std::optional<ResyncCheckpoints> checkpoints;
    SteadyTime next_checkpoint{};
    /// The checkpoint of an order, if its resync has made progress.
    std::optional<Checkpoint::Tables> progress_of(journal::EntryId id) const;
    void load_checkpoints();
    Task<void> store_checkpoints();
    std::map<routing::ScopeId, std::size_t> unsealed;  ///< entries that were settled since the last checkpoint
    /// Stores how far the replay of a backlog has come, so that a crash does not repeat its large segments.
    void seal_backlogs();

    /// Of which the cluster takes nothing now. Others need not wait for it: its keyspace may be what is down.
    struct Pause {
        SteadyTime until{};
        Nanos length{0};
    };
    std::map<routing::ScopeId, Pause> pauses;
    std::map<routing::ScopeId, std::shared_ptr<StopSignal>> running;  ///< shared with the jobs that run

    /// The last expired write that was sent stays pending while it is visible, so a switch or a failover waits for it.
    struct Expiring {
        journal::EntryId entry;
        std::int64_t visible_until = 0;
    };
    std::map<routing::ScopeId, Expiring> expiring;
    void keep_until_expired(const Job& job, std::int64_t visible_until);
    void settle_expired();

    /// At-risk entries whose rows may still get a write that the primary refused. They are resynced again at that time.
    std::map<journal::EntryId, SteadyTime> deferred;
    bool defer(const Job& job, journal::EntryId id);

    OwedLookup lookup;
    CounterSettling settling;
    SteadyTime replicas_away_until{};  // of the primary
    LogLimit replicas_limit{Seconds(30)};

    std::atomic<std::uint64_t> settled{0}, statements{0}, resyncs{0}, rows_read{0}, retries{0}, set_aside{0};
    std::atomic<std::uint64_t> stuck_now{0};
    std::atomic<bool> paused{false};
    std::atomic<double> per_second{0};
    RateLimiter pace;
    Pacer& pacer() const { return *options.scanner->pacer(); }
    routing::Side side() const { return static_cast<routing::Side>(options.stream); }
    std::atomic<std::size_t> window{1};  ///< jobs at once
    void adjust_window();
    /// Whether a write has been pending for more than a second. The replay then gives less way to applications.
    bool falls_behind();
    bool is_behind = false;
    SteadyTime counted_at{};
    SteadyTime measured_at{};
    std::uint64_t settled_then = 0;
    std::size_t waiting = 0;  // of the last batch: they are the oldest, and others stand behind them

    /// Entries that one piece of work settles: one statement, or all orders to resync one partition.
    struct Job {
        std::vector<journal::EntryId> entries;
        routing::ScopeId scope;
        std::int64_t appended_at = 0;  ///< wall clock, microseconds
        Owed work;                     ///< of those that add to lists: an OwedStatement, whose rows are resynced
        struct ToLists {
            OwedStatement statement;
            std::int64_t appended_at = 0;
        };
        std::vector<ToLists> lists;
        SteadyTime seen_at{};  ///< what it is about was written before
        journal::Tags tags = 0;
        bool is_retried = false;
        std::shared_ptr<StopSignal> stop = nullptr;    ///< set while it runs
        std::shared_ptr<SharedDrain> drain = nullptr;  ///< that of its batch and scope
        /// Newer requests for the same rows, while `entries` already wait for statements. They would add their own
        /// statements to that wait, so a busy row would never be resynced.
        std::vector<journal::EntryId> postponed = {};
        /// Set when the job ends or detaches. Its lane then takes the next job.
        OneShot<Unit> frees_lane = {};
    };
    struct Batch {
        std::vector<Job> jobs;
        std::size_t next = 0;
        struct OfScope {
            std::vector<journal::EntryId> not_taken;
            bool again = false;
            bool taken = false;
            bool has_detached = false;  ///< the outcome is not known yet
            std::shared_ptr<SharedDrain> drain = std::make_shared<SharedDrain>();
        };
        std::map<routing::ScopeId, OfScope> scopes;
        std::map<routing::ScopeId, EffectQueue> effects;
        std::size_t lanes = 0;
        OneShot<Unit> ended;  ///< set by the last lane
        bool progress = false;
        std::size_t waiting = 0;  // entries whose time has not come
    };

    /// Resyncs that have outlasted their batch. Later batches leave their entries and their rows to them.
    std::map<const Job*, OwedResync> detached;
    std::map<routing::ScopeId, std::size_t> range_resyncs;  ///< that run
    static constexpr std::size_t kMaxDetached = 64;         ///< a range may detach beyond it
    std::size_t max_range_resyncs() const { return std::clamp<std::size_t>(window / 8, 8, 64); }  ///< of one scope
    /// Statements that a resync waits for. The next batch has them, however far back they are in the journal.
    std::set<journal::EntryId> awaited;

    /// Entries that wait are read again with every batch, so that others come through.
    static constexpr std::size_t kMostWaiting = 4096;
    std::size_t batch_size() const {
        return std::min(window * 8, capacities().replay_batch_entries) + std::min(waiting + stuck, kMostWaiting);
    }
    std::vector<journal::EntryInfo> next_entries();
    std::shared_ptr<Batch> next_batch();
    /// Who was not taken waits. False: the cluster took nothing.
    bool pause_after(const Batch& batch);
    void pause_scope(routing::ScopeId scope);
    /// How long until an entry may be sent again that is owed.
    Nanos until_next_turn() const;
    /// After every batch: the rate, smoothed over some seconds.
    void measure();
    void nothing_owed();
    void put_aside(journal::EntryId id, std::string reason);

    static Task<void> loop(State* self);
    void add_lanes(const std::shared_ptr<Batch>& batch);
    static Task<void> lane(State* self, std::shared_ptr<Batch> batch);
    static Task<void> run_and_settle(State* self, std::shared_ptr<Batch> batch, Job* job);
    /// Detaches the job if the resync takes long.
    Task<Result<Report>> run_resync(const Job* job, Resync* resync, ShapePtr shape, const OwedResync* order);
    Task<Outcome> run(const Job* job);
    Task<Result<Acceptance>> send(const Job* job, const GuardedSession* to, const OwedStatement* statement,
                                  std::int64_t* visible_until = nullptr);
    /// One whose fate on the primary is not known either.
    Task<Outcome> send_to_both(const Job* job, const OwedStatement* statement);
    /// Resyncs the rows of such a write, now and when the primary can no longer apply it.
    Task<Outcome> resync_unconfirmed(const Job* job, const OwedStatement* statement);
    /// Resyncs of a logged batch's partitions. They are pending from before its first list write, and released after
    /// its last one: the clusters may order the elements differently, or only one of them may take them.
    using ListResyncs = std::optional<std::vector<journal::EntryId>>;
    Task<Status> append_list_resyncs(const OwedStatement* batch, ListResyncs* orders);
    Task<Status> send_guarded(const Job* job, const GuardedWrite* write, ListResyncs* orders);
    /// Sends both parts of a logged batch: see OwedStatement::source_frame.
    Task<Outcome> send_batch(const Job* job, const OwedStatement* batch);
    /// For the batch of an earlier release, which does not show that its sender had the permissions.
    Task<Outcome> resync_batch(const Job* job, const OwedStatement* batch);
    /// Whether a later deletion of the statement's rows may have lost its tombstone within `margin` from now.
    bool outlives_tombstones(const OwedStatement& statement, std::int64_t appended_at, Nanos margin) const;
    /// The cluster that lacks the entry has become its primary.
    bool is_for_primary(const Job& job) const;
    /// Whether the job may be for an acknowledged write that this cluster lacks.
    bool stands_for_missing_write(const Job& job);
    /// See ReplayOptions::was_emptied_since.
    bool is_overtaken(const OwedStatement& statement, std::int64_t appended_at) const;
    /// Keeps a statement for a primary from being overtaken while the result lives. Nothing if it is overtaken already.
    std::optional<std::vector<std::shared_ptr<void>>> delay_removals(const OwedStatement& statement,
                                                                     std::int64_t appended_at) const;
    Task<Status> send_emptied(const Job* job, const ListsEmptied* emptied, std::int64_t appended_at);
    Task<Status> send_without_elements(const Job* job, const Job::ToLists* write, ListTimes* times);
    Task<Outcome> replace_by_resync(const Job* job, const OwedStatement* statement);
    /// Without what they add, which is then read back.
    Task<Outcome> send_to_lists(const Job* job);
    /// Resyncs the rows of a statement that the cluster refuses for good, or that was rejected before.
    Task<Outcome> after_sending(const Job* job, const OwedStatement* statement, Result<Acceptance> sent);
    Task<Outcome> resync_rows(const Job* job, const OwedStatement* statement);
    /// WorkOptions::key_only_expires for an order. A row that is still there long after its end may have been sent a
    /// moment ago, since what is replayed lives for a second at least. If it stays, it lives by something else.
    std::int64_t expiry_of(const Job& job, const OwedResync& order);
    Task<Outcome> resync(const Job* job, const OwedResync* order, ListTimes list_times);
    /// Statements that the primary had before what the order is for go first: compared without them, a row that was
    /// deleted leaves no tombstone on the shadow, and they would bring it back.
    bool awaits_statements(const Job& job, const OwedResync& order);
    bool has_statements(routing::ScopeId scope) const;
    /// Adds such statements to `awaited`. Also true while the index has not reached `until`.
    bool await_statements(const Job& job, const OwedResync& rows, std::optional<journal::EntryId> until,
                          OwedLookup::Which which);
    Task<bool> append_to_ranges(routing::ScopeId scope, const OwedResync* order);
    /// Appends the order to the journal's own room, or to that of the ranges. Returns whether it is durable.
    Task<bool> append_somewhere(routing::ScopeId scope, const OwedResync* order);
    /// What was to be looked at once more is owed from now on.
    Task<void> owe_late_looks();
    bool is_counter(const OwedResync& order) const;
    /// What was written to that one alone is missing on the shadow.
    void tell_of_missing_replica(const OwedResync& order);
    /// Whether no counter update of unknown fate can come any more; settled: now.
    Task<Outcome> quiet(const Job* job, const OwedResync* order, const ReplayScope* scope);
    Task<Result<Schemas>> schemas_as_of(SteadyTime when);
    /// Owes the order to the other cluster instead.
    Task<Outcome> turn_round(const Job* job, const OwedResync* order);
    /// Whether is_unacknowledged() holds for an entry of the job.
    bool has_unacknowledged(const Job& job) const;
    /// An interrupted resync may leave a part of a failed write on the shadow. This appends an entry that keeps the
    /// rows at risk until a resync has finished.
    Task<void> mark_half_done(const Job* job, const OwedResync* order);
    /// A crash can leave a write of several rows on one cluster, and the resync of one row then copies a part of it.
    /// So its partition is resynced too, once for each crash.
    Task<void> follow_with_partition(routing::ScopeId scope, std::int64_t crashed_at, const OwedResync* row);
    std::set<std::tuple<routing::ScopeId, std::int64_t, OwedResync>> followed_partitions;
    Outcome judge(const Job& job, const Error& error);
    bool fails_while_others_are_taken(const Job& job, const Error& error);
    /// A resync of a table that is not the same on both clusters: a schema change may be on its way.
    Outcome wait_for_schema(const Job& job, const OwedResync& order, const Error& error);
    /// As judge(), but waits for a node that does not know the table or a column. Cassandra lists a new table in
    /// system_schema before it serves the table, so a loaded schema does not prove that the refusal is final.
    Outcome judge_resync(const Job& job, const OwedResync& order, const Error& error);
};

}  // namespace penumbra::sync
