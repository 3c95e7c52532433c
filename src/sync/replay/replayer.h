#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "journal/journal.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/notifier.h"
#include "runtime/task.h"
#include "sync/evidence/evidence.h"
#include "sync/guard/guarded_session.h"
#include "sync/locks/live_traffic.h"
#include "sync/locks/range_lock.h"
#include "sync/pending/owed_write.h"
#include "sync/replay/client_retries.h"
#include "sync/scan/scanner.h"

namespace penumbra::sync {

class LateWrites;
class RangeOrders;

/// What the replayer has to know of a scope for resync orders.
struct ReplayScope {
    routing::Scope scope;
    routing::TenantColumns tenant_column;
    std::int64_t unknown_timestamp = 0;
    routing::Side primary = routing::Side::source;  ///< of its phase now
    /// When the target became the primary, while the source is still kept in step: see RowMarkers.
    std::optional<std::int64_t> source_known_until = std::nullopt;
    /// False for the default scope while its rows are on one cluster.
    bool is_shadowed = true;
    std::string name = {};  ///< of the migration, for the log
    std::optional<std::int64_t> switched_at = std::nullopt;  ///< when the primary last changed
    bool has_unexplained_values = false;  ///< the shadow may have values that no pending write accounts for
    std::int64_t crashed_at = 0;          ///< if not 0, a write from before may be on one cluster without an entry
    bool is_in_doubt = false;             ///< an event since the last verify may have left differences
};

struct ReplayOptions {
    std::uint8_t stream = 1;  ///< of the journal: the cluster that is owed (0 source, 1 target)
    std::size_t parallelism = Pacer::kMaxWindow;  ///< at most; the scanner's pacer decides
    Nanos poll = Millis(20);           ///< how often the journal is asked for released entries
    Nanos longest_pause = Seconds(5);  ///< between attempts while the cluster does not take them
    Nanos request_timeout = Seconds(10);
    /// Bound on entries per second; 0 is none.
    std::uint64_t per_second = 0;
    /// A counter update whose fate is unknown may still come: it lies in a buffer of a node that was frozen, say, or is
    /// under way between nodes. Once both clusters answer again its row is left alone for so long, and then counted.
    /// As long as servers go on trying (Cassandra: counter_write_request_timeout).
    Nanos late_writes = Seconds(5);
    /// How often an entry may fail in a way that says neither "later" nor "never" (the catch-all error code, rows that
    /// go on differing) before it is set aside.
    std::size_t attempts_when_unclear = 8;
    /// How often replicas may fail at an entry, others being taken in between, before it is set aside: a mutation that
    /// is too large for them, a row behind too many tombstones.
    std::size_t attempts_when_replicas_fail = 20;
    /// How long rows are owed whose table is not the same on both clusters, before they are set aside: longer than a
    /// schema change may take on both.
    Nanos schema_patience = Seconds(150);
    /// Is told when orders to resync tables and ranges are about to be carried out, or were put off. May be null.
    RangeOrders* range_orders = nullptr;
    /// What has to be looked at once more: owed when its time has come. May be null.
    LateWrites* late = nullptr;
    Evidence evidence;
    ClientRetries retries;
    /// Stores the progress of range resyncs: see ResyncCheckpoints. May be null.
    journal::Journal* records = nullptr;
    std::shared_ptr<Scanner> scanner = std::make_shared<Scanner>();
    /// Notified whenever entries may have been settled.
    std::shared_ptr<Notifier> replayed = std::make_shared<Notifier>();
    /// A resync of a partition, range or table that takes longer continues beside the replay of other entries.
    Nanos detach_after = Millis(100);
    /// Whether that cluster is to get a schema change of the table: its rows then wait however long. May be empty.
    std::function<bool(routing::Side to, const std::string& keyspace, const std::string& table)> owes_schema;
    /// Whether the table was truncated or dropped, or lost a column, after that wall time in microseconds. A write of
    /// unknown outcome is then not sent again, since it could bring removed data back. May be empty.
    std::function<bool(const std::string& keyspace, const std::string& table, std::int64_t appended_at)>
        was_emptied_since;
    /// Such a statement waits until the result is destroyed. May be empty.
    std::function<std::shared_ptr<void>(const OwedResync& rows, std::int64_t appended_at)> delay_removals;
    /// Nothing: the scope is gone, its entries are forgotten.
    std::function<std::optional<ReplayScope>(routing::ScopeId)> scope_of;
    /// While this holds, the entries of the scope belong to the Promoter. May be empty.
    std::function<bool(routing::ScopeId)> is_failing_over;
    /// While this holds, a former leader may have older writes of the scope, and its entries wait. May be empty.
    std::function<bool(routing::ScopeId)> is_suspended;
};

struct ReplayCounts {
    std::uint64_t settled = 0;     ///< entries; one resync may settle many
    std::uint64_t statements = 0;  ///< sent and acknowledged
    std::uint64_t resyncs = 0;
    std::uint64_t rows_read = 0;  ///< of the primary, by resyncs
    std::uint64_t retries = 0;
    std::uint64_t set_aside = 0;
    std::uint64_t stuck = 0;    ///< entries still owed that the cluster did not take when they were tried
    bool paused = false;        ///< the cluster does not take writes at the moment
    std::uint64_t at_once = 0;  ///< how many are sent at a time now
    double per_second = 0;      ///< entries settled, over the last seconds; 0 when nothing was owed
};

/// Pays what the journal says one cluster is owed. What the cluster does not take holds up nothing but itself: other
/// entries go first, other scopes are not paused with it. The order of statements does not matter, since they carry
/// their timestamps; a resync reads the primary when it runs, after the statements that were owed before it about its
/// rows. Lives on a background shard (it reads the journal's files there).
class Replayer {
  public:
    /// `owed` is the cluster of options.stream, `other` the one that has what is owed.
    Replayer(journal::Journal& journal, GuardedSession owed, GuardedSession other, LiveTraffic& traffic,
             RangeLock& range_lock, ReplayOptions options);
    ~Replayer();
    Replayer(const Replayer&) = delete;

    void start();
    /// Ends after what is under way; entries not settled stay owed.
    Task<void> stop();
    /// Stops the work on a scope for which ReplayOptions::is_failing_over holds. It does not wait for a cluster.
    Task<void> interrupt(routing::ScopeId scope);
    /// Any thread.
    ReplayCounts counts() const;

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace penumbra::sync
