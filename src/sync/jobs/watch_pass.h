#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "runtime/permits.h"
#include "sync/io/neighbours.h"
#include "sync/jobs/watched_scopes.h"
#include "sync/reconcile/row_markers.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

struct RowWatchOptions {
    /// The shadowed scopes. The proven ones are searched for expired rows.
    std::function<WatchedScopes()> scopes;
    std::vector<const Notifier*> scopes_changed;
    AskJournal ask_journal;
    /// Whether the cluster has rejected writes of the scope. May be empty.
    std::function<bool(routing::ScopeId, routing::Side)> has_rejected;
    /// Called after rows were deleted that had ended with their last cell on the other cluster.
    std::function<void(routing::ScopeId, const std::string& table)> ended;
    /// Makes a row pending for the shadow.
    std::function<Task<Status>(routing::ScopeId, routing::Side shadow, OwedResync row)> resync;

    Evidence evidence;
    std::shared_ptr<Scanner> scanner = std::make_shared<Scanner>();
    std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>();  ///< of all passes together
    Nanos pause = Seconds(1);                                             ///< between two searches of a table, at least
};

/// One pass over a table for all watched scopes.
///
/// The search for expired rows (see RowMarkers) has three kinds of passes. One asks the cluster with the original
/// markers about the recorded keys. The other two read the copied side, and record the key-only rows that they find.
class WatchPass {
  public:
    enum class Kind : std::uint8_t {
        recorded_rows,
        removals,  ///< reads the rows of CellRemovals that are due
        listing,   ///< scans the table, where one of the two records lacks rows
    };
    struct Findings {
        bool has_expired_rows = false;
        bool has_unlisted_scope = false;
    };

    /// `scopes` may change during the pass. A scope that has lost its proof is then skipped.
    WatchPass(const WatchedClusters& clusters, const RowWatchOptions& options, const WatchedScopes& scopes, Kind kind)
        : clusters_(clusters), options_(options), scopes_(scopes), kind_(kind) {}

    Task<Status> run(Checkpoint::TableName name, StopSignal* stop);
    const Findings& findings() const { return findings_; }

  private:
    /// With a round trip of 80 ms, these end about 2,000 rows a second.
    static constexpr std::size_t kKeysPerBatch = 256, kBatchesAtOnce = 8;

    routing::Side copied_side(routing::ScopeId id, const ReplayScope& scope) const;
    std::vector<ScopeGroup> groups_to_scan(const cql::Table& table) const;
    WorkOptions work_options() const;

    /// Adds the scope to the pass if it has work of this kind.
    void enlist(routing::ScopeId id, const ReplayScope& scope, const cql::Table& table, bool is_swept);
    /// Waits for the present pending writes of the pass's scopes. Returns false if some stay.
    Task<bool> await_pending(StopSignal* stop);
    Result<ShapePtr> shape_of(const ReplayScope& scope, const cql::Table& source, const cql::Table& target) const;
    Task<Status> check_recorded(const cql::Table* source, const cql::Table* target, StopSignal* stop);
    Task<Status> check_removals(const cql::Table* source, const cql::Table* target, StopSignal* stop);
    Task<Status> scan(const ScopeGroup* group, const cql::Table* source, const cql::Table* target, StopSignal* stop);
    Task<Status> search(SplitRun* run, const ScopeGroup* group);

    using Step = Task<Status> (WatchPass::*)(ShapePtr shape, Work* work, routing::Side on, std::vector<RowKey> keys);
    /// Adds a task for each batch of the keys, whose rows have to end on that cluster.
    void add_batches(Step step, const ShapePtr& shape, routing::ScopeId id, routing::Side on, std::vector<RowKey> keys,
                     StopSignal* stop, std::vector<Task<Status>>& tasks);
    Task<Status> run_batch(Step step, ShapePtr shape, routing::ScopeId id, routing::Side on, std::vector<RowKey> keys,
                           StopSignal* stop);
    /// Records those of the rows that have no cells left, or whose cells all expire.
    Task<Status> read_removed(ShapePtr shape, Work* work, routing::Side on, std::vector<RowKey> keys);
    /// Ends those of the rows that the other cluster lacks.
    Task<Status> check(ShapePtr shape, Work* work, routing::Side on, std::vector<RowKey> keys);
    /// Forgets the rows that need no further check, and records what their ends say about the table.
    Task<Status> take_ends(ShapePtr shape, Work* work, routing::Side on, const RowMarkers::Ends* ends,
                           bool had_rejected);
    bool has_rejected(routing::ScopeId id, routing::Side on) const;
    /// Tells the gates if a cluster has no guessed marker left in the table.
    void note_guesses_over(routing::ScopeId id, const Checkpoint::TableName& name) const;

    const WatchedClusters& clusters_;
    const RowWatchOptions& options_;
    const WatchedScopes& scopes_;
    const Kind kind_;
    Findings findings_;
    std::map<routing::ScopeId, KeyOnlyRows::Check> checks_;  ///< has the scopes of the pass
    Permits batches_{kBatchesAtOnce};
    Density density_ = Density::dense;
    std::uint64_t ended_ = 0;
};

}  // namespace penumbra::sync
