#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/log.h"
#include "runtime/gate.h"
#include "sync/sample/sample_context.h"

namespace penumbra::sync {

struct ContinuousVerifyOptions {
    /// Each table of all scopes is compared once in this time. With 0, only the standbys are compared.
    std::function<Nanos()> period = [] { return Nanos(0); };
    std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>();
    /// Applies besides while the period is 0. Without a limit, nothing is compared then.
    std::shared_ptr<ReadBudget> standby_budget = std::make_shared<ReadBudget>();
    /// A standby is left alone while its shadow catches up.
    std::function<bool(routing::ScopeId, routing::Side shadow)> has_backlog = {};
    const Notifier* settings_changed = nullptr;
    const Notifier* scopes_changed = nullptr;
};

/// Compares all proven rows again and again. It only reads. One worker takes the small tables and one the large ones,
/// so that a scan of days delays no small table. Lives on the scanner's shard.
class ContinuousVerify {
  public:
    /// The tables that have proven rows of these scopes, in random order.
    using TablesOf = std::function<std::vector<Extent::TableName>(WatchedScopes)>;

    ContinuousVerify(const SampleContext& context, const ContinuousVerifyOptions& options, TablesOf tables_of)
        : context_(context), options_(options), tables_of_(std::move(tables_of)) {}

    void start(Gate& gate);
    void request_stop();

  private:
    enum class Mode : std::uint8_t { off, standbys, all };
    /// The comparison of one table.
    struct Turn {
        Mode mode = Mode::off;
        bool is_of_large = false;
        std::shared_ptr<ReadBudget> counter = std::make_shared<ReadBudget>();
        StopSignal stop = {};
    };

    Mode mode() const;
    Nanos period() const;
    const std::shared_ptr<ReadBudget>& budget_of(Mode chosen) const;
    WatchedScopes scopes_of(Mode chosen) const;
    /// Whether the turn has read more than a small table has.
    bool has_outgrown(const Turn& turn) const;
    Task<void> keep_comparing(bool takes_large);
    Task<void> take_turn(Extent::TableName name, bool is_large);
    Task<Status> compare_table(Extent::TableName name, Turn* turn);
    /// Stops the turn when the mode has changed, or when its table turns out to be large. Ends with the turn.
    Task<void> supervise(Turn* turn);

    const SampleContext& context_;
    const ContinuousVerifyOptions& options_;
    const TablesOf tables_of_;
    SteadyTime started_at_{};
    std::map<Extent::TableName, SteadyTime> begun_at_;  ///< the last comparison
    std::set<Extent::TableName> large_;
    Notifier large_changed_;
    std::set<Turn*> turns_;
    Log log_{"sync"};
    LogLimit failures_{Seconds(60)};
    StopSignal stop_;
};

/// Compares one partition, and returns whether it differs. Errc::conflict if a pending write may explain that.
Task<Result<bool>> compare_partition(const SampleContext* context, routing::ScopeId id, OwedResync partition,
                                     StopSignal* stop);

}  // namespace penumbra::sync
