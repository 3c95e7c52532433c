#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/notifier.h"
#include "runtime/permits.h"
#include "sync/evidence/evidence.h"
#include "sync/guard/guarded_session.h"
#include "sync/io/all_replicas.h"
#include "sync/io/every_replica.h"
#include "sync/locks/live_traffic.h"
#include "sync/locks/range_lock.h"
#include "sync/pending/owed_lists.h"
#include "sync/pending/owed_write.h"
#include "sync/rows/row_image.h"
#include "sync/rows/token_range.h"
#include "sync/throttle/pacer.h"
#include "sync/throttle/probe_budget.h"
#include "sync/throttle/read_budget.h"
#include "sync/throttle/wait_note.h"

namespace penumbra::sync {

class TableShape;

/// Between whom, and for which rows. The sessions, the traffic and whatever uses the pair live on one shard.
struct Pair {
    GuardedSession from;  ///< the primary
    GuardedSession to;    ///< the shadow
    LiveTraffic& traffic;
    RangeLock& range_lock;
    routing::ScopeId scope_id;
    routing::Scope scope;
    routing::TenantColumns tenant_column;           ///< empty: no tenants by column
    routing::Side primary = routing::Side::source;  ///< which side `from` is: for what people read

    /// Where a cluster does not show when something was written (row markers; elements of collections before Cassandra
    /// 5.0): just before the scope began to be shadowed, in microseconds. Every client write since then wins over it,
    /// and everything older is in what we read.
    std::int64_t unknown_timestamp = 0;
    /// A copy or a verify has read every row since this time, so an earlier TRUNCATE explains no difference.
    std::int64_t all_read_since = 0;
};

struct WorkOptions {
    /// Every read is charged to these, and the pages of a scan wait for them in this order.
    std::vector<std::shared_ptr<ReadBudget>> budgets;
    std::shared_ptr<ProbeBudget> probes = std::make_shared<ProbeBudget>();
    std::shared_ptr<Pacer> pacer;          ///< gets the latency of every request; may be null
    std::size_t writes_in_flight = 64;     ///< of each split
    std::shared_ptr<Permits> write_bytes;  ///< limits the writes of several runs on one shard; may be null
    std::int32_t page_size = 500;          ///< rows at most: see PageSize
    Nanos request_timeout = Seconds(10);
    std::size_t attempts = 8;  ///< of a request that may be repeated, with growing pauses
    /// Of a job: told why it waits. With it an outage of a cluster is waited out; without, requests fail by `attempts`.
    WaitNote* note = nullptr;
    /// Applications wait for what is asked under a hold: after so long a request is not tried again. An outage is
    /// waited out without the hold, see HeldRepair.
    Nanos hold_patience = Seconds(2);
    bool under_hold = false;
    PlacePtr hold = nullptr;  ///< a read fails if it ends after this has expired
    /// When the oldest write that the shadow is still owed was appended (wall clock, microseconds; 0: nothing is owed).
    /// With it, settle() waits for what is owed too, so that a verify does not call a write that is on its way a
    /// difference. Not for who pays what is owed: it would wait for itself.
    std::function<std::int64_t()> oldest_owed;
    const Notifier* replayed = nullptr;  ///< tells when to ask `oldest_owed` again; if null, settle() does not wait
    /// Of a job: whether a client's schema change of this table is on its way to a cluster. May be empty.
    std::function<bool(const std::string& keyspace, const std::string& table)> is_changing;
    /// Whether one of those changes drops a column. May be empty.
    std::function<bool(const std::string& keyspace, const std::string& table)> awaits_column_drop;
    const Notifier* schema_changes = nullptr;  ///< tells when to ask these two again; required with them
    /// Of a job: whether the shadow is owed a resync of this row, or of a row of this partition. May be empty.
    std::function<bool(const OwedResync& partition)> owes_resync;
    /// Whether a write of this row is pending for the shadow that was appended by that time. May be empty.
    std::function<bool(const OwedResync& row, std::int64_t appended_by)> has_pending;
    /// These two replace `has_pending`, `owes_resync` and `has_follow_up` for rows whose resyncs the LossGuard holds
    /// back. See PendingRows. May be empty.
    std::function<bool(const OwedResync& row, std::int64_t appended_by)> has_unsent;
    /// `written_at` is the latest known timestamp among the shadow's values that differ, or 0.
    std::function<Drift(const OwedResync& row, ColumnSet columns, std::int64_t written_at)> pending_drift;
    /// Of a job: whether a late write may explain a difference of this row. The job's caller has such rows resynced at
    /// its end. May be empty.
    std::function<bool(const OwedResync& row)> has_follow_up;
    /// Of a job: makes a row pending and at risk, because a write to it has an unknown outcome. May be empty.
    std::function<Task<Status>(OwedResync row)> resync_later;
    /// Whether the primary may still get a write to this partition that it did not confirm. What the shadow has of it
    /// is no surplus: a tombstone at the write's own time would win there, and the write on the primary. May be empty.
    std::function<bool(const OwedResync& partition)> is_undecided;
    /// The cluster that got its rows from the other one. With it, guessed markers end with their originals
    /// (RowMarkers).
    std::optional<routing::Side> copied_side = std::nullopt;
    enum class Expiry : std::uint8_t {
        of_guesses,  ///< a resync: only a known guess on the primary, which it must not copy back
        on_primary,  ///< a verify whose shadow may have the only copy of a row: there only a known guess
        anywhere,    ///< any other verify; it needs no proof to delete on the shadow
    } expiry = Expiry::of_guesses;
    /// The shadow got its rows from files. A verify cannot compare what is hidden in them, and a copy overwrites that.
    bool is_preloaded = false;
    bool repeats_copy = false;  ///< of a copy: the shadow has got every row before
    /// The primary has changed before a copy or verify, so its rows may come from a copy that the state does not know.
    bool may_have_copied_primary = false;
    std::optional<std::int64_t> switched_at = std::nullopt;  ///< of a verify: see DiffLimits
    /// Of a resync: WriteTimes::key_only_expires of a row. May be empty.
    std::function<std::int64_t(const TableShape&, const RowKey&)> key_only_expires;
    ListTimes list_times;  ///< of elements whose times the primary does not show
    /// See PendingRows::late_list_write(). May be empty.
    std::function<std::optional<std::int64_t>(const OwedResync& row)> late_list_write;
    /// Asked under the hold for what `list_times` does not know. May be empty.
    std::function<ListTimes()> further_list_times;
    /// What is owed was written before it was appended, and what it has to win over is older still: a time that loses
    /// to what comes after. Now would win over a client's write that is held, whose driver gave it its time a moment
    /// ago, and only where the primary does not show the time of what stands there.
    std::optional<std::int64_t> newest_owed() const {
        auto newest = list_times.otherwise();
        if (further_list_times) newest = std::max(newest, further_list_times().otherwise());
        return newest;
    }
    cql::Consistency read_consistency = cql::Consistency::local_quorum;
    /// A read of the shadow at ALL waits for a replica that is down, and does not go on without it.
    bool needs_shadow_replicas = false;
    AllReplicas* all_replicas = nullptr;      ///< with it reads of the primary are at ALL where they can be
    AllReplicas* counted_replicas = nullptr;  ///< told when counters are read without a replica
    std::optional<EveryReplica> every_replica = std::nullopt;
    Evidence evidence;
    /// Set for a verify. A value that only the shadow has is newer if it was written from this time on.
    std::optional<std::int64_t> newer_since;
    /// Treatment::add, repair or overwrite. The LossGuard may lower it for a row.
    Treatment treatment = Treatment::repair;
    /// Whether the undo log gets every row and cell that a repair adds. It always gets those that a tombstone hid.
    bool saves_additions = false;
    /// Whether a resync fails if the undo log cannot save what it removes. A job always fails then.
    bool requires_undo = false;
    /// Whether a tombstone of the shadow may be the only copy of an acknowledged deletion.
    bool has_only_tombstones = false;
    /// Called when a difference is confirmed, before its repair. A verify calls it only when
    /// Progress::has_differences becomes true, on any background shard. May be empty.
    std::function<void()> on_difference;
    /// Of a resync: UndoEntry::includes_pending for the values of a partition. May be empty.
    std::function<bool(const OwedResync& partition)> includes_pending;
    /// Of a copy: whether the shadow may lack writes that the journal has only as token ranges. May be empty.
    std::function<bool()> has_gaps;
};

}  // namespace penumbra::sync
