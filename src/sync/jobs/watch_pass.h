#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sync/replay/replay_scope.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

using WatchedScopes = std::map<routing::ScopeId, ReplayScope>;

struct WatchedClusters {
    GuardedSession source;
    GuardedSession target;
    LiveTraffic& traffic;
    RangeLock& range_lock;

    Pair pair_of(routing::ScopeId id, const ReplayScope& scope) const;
};

struct RowWatchOptions {
    /// The shadowed scopes. Those with ReplayScope::source_known_until are searched for expired rows.
    std::function<WatchedScopes()> scopes;
    /// Adds what the journal knows of a scope's pending writes for `shadow`: see WorkOptions::oldest_owed.
    std::function<void(routing::ScopeId, routing::Side shadow, WorkOptions&)> ask_journal;
    /// A counter of the applications' requests to the target.
    std::function<std::uint64_t()> requests;
    /// Called after rows of the target were deleted because they had expired on the source.
    std::function<void(routing::ScopeId, const std::string& table)> ended;

    /// The continuous verify compares each table once in this time. 0 turns it off.
    std::function<Nanos()> verify_period = [] { return Nanos(0); };
    std::function<bool(routing::ScopeId)> is_copied;
    std::function<void(routing::ScopeId, const std::string& table, std::uint64_t differences)> differs;

    Evidence evidence;
    std::shared_ptr<Scanner> scanner = std::make_shared<Scanner>();
    std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>();  ///< of all passes together
    Nanos pause = Seconds(1);                                             ///< between two searches of a table, at least
};

/// One pass over a table for all watched scopes. It scans the union of their tenants, and examines each suspect row
/// under the scope of its tenant.
///
/// The search for expired rows (see RowMarkers) scans only the target. It asks the source only about rows that are
/// their key alone. The continuous verify scans both clusters and writes nothing.
class WatchPass {
  public:
    enum class Kind : std::uint8_t { expired_rows, verify };
    struct Findings {
        std::uint64_t rows_left = 0;                ///< see Report::markers_left
        std::optional<std::int64_t> may_expire_at;  ///< seconds; the earliest time at which a row may end by itself
    };

    /// `scopes` may change during the pass. A scope that has left its phase is then skipped.
    WatchPass(const WatchedClusters& clusters, const RowWatchOptions& options, const WatchedScopes& scopes, Kind kind)
        : clusters_(clusters), options_(options), scopes_(scopes), kind_(kind) {}

    Task<Status> run(Checkpoint::TableName name, StopSignal* stop);
    const Findings& findings() const { return findings_; }

  private:
    /// The scopes that one scan serves.
    struct Group {
        routing::Side primary = routing::Side::source;
        routing::Scope scope;
        routing::TenantColumns tenant_column;
        std::optional<routing::ScopeId> only;  ///< if the partition key does not tell the scope
        std::map<Bytes, routing::ScopeId> by_tenant;
    };

    bool watches(routing::ScopeId id, const ReplayScope& scope) const;
    std::vector<Group> groups_of(const cql::Table& table) const;
    Task<Status> scan(const Group* group, const cql::Table* source, const cql::Table* target, StopSignal* stop);
    Task<Status> search(SplitRun* run, const Group* group);
    Task<Status> compare(SplitRun* run, const Group* group);
    Task<Status> examine(SplitRun* run, const Group* group, std::vector<RowKey> suspects);
    Task<Status> examine_scope(SplitRun* run, routing::ScopeId id, std::vector<RowKey> suspects);
    void note_expiry(const RowImage& row, std::int64_t now);

    const WatchedClusters& clusters_;
    const RowWatchOptions& options_;
    const WatchedScopes& scopes_;
    const Kind kind_;
    Findings findings_;
};

}  // namespace penumbra::sync
