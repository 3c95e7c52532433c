#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "control/checks/gate_facts.h"
#include "control/checks/scope_groups.h"
#include "control/roles/new_rights.h"
#include "control/store/takeovers.h"

namespace penumbra::control {

/// Evaluates the gates of a switch that concern the shadow's readiness, for every shadowed migration, while both
/// clusters answer. It keeps the results in Takeovers. Requires Surroundings::readiness. Control shard.
///
/// A pass judges the tables of all migrations at once. Only a closed gate makes it judge halves, down to a ScopeGroup.
/// The clusters get each question once in a pass.
class ReadinessWatch {
  public:
    static constexpr Nanos kInterval = Seconds(10);
    /// A shadow may fail to answer in so many passes in a row before that closes a gate.
    static constexpr int kToleratedFailures = 2;

    ReadinessWatch(const CoordinatorOptions& options, const Surroundings& with, const Book& book,
                   const SchemaAdjuster& adjuster, GateFacts& facts, Takeovers& takeovers)
        : options_(options), with_(with), book_(book), adjuster_(adjuster), facts_(facts), takeovers_(takeovers) {}

    /// Call it when the Usage has its stored entries.
    void start() {
        gate_.spawn(run());
        gate_.spawn(follow_evidence());
    }
    Task<void> stop();

    /// Before an operator's failover. A dry run waits a moment for a new pass. This also reads the roles of
    /// the cluster that is about to take over, and returns the rights that it would give.
    Task<std::vector<NewRight>> refresh(routing::Side shadow, bool is_dry_run);

  private:
    using Groups = std::span<const ScopeGroup* const>;
    /// What one pass has found for the migrations of one shadow.
    struct Findings {
        routing::Side shadow = routing::Side::target;
        std::map<const ScopeGroup*, std::vector<GateResult>> gates = {};
        std::vector<std::string> notes = {};
        /// A cluster gave no verdict on a user or statement. Those gates then keep an earlier obstacle.
        bool is_incomplete = false;
        bool keeps_open_gates = false;  ///< and they do not close for it
    };

    Task<void> run();
    /// The gates about guesses ask no cluster. They close between two passes, and also while a cluster is down.
    Task<void> follow_evidence();
    /// Adds the gates that `seen` closes to the migration's last assessment. `observed` are by Side.
    void close_gates(const Migration& migration, const std::array<Tables, 2>& observed,
                     const sync::Observations::Seen& seen);
    bool has_outdated() const;
    /// Returns false, and keeps the last verdicts, unless both clusters answer.
    Task<bool> pass();
    /// Adds a cluster that is up and does not answer to the last assessments. A shadow that stays so is an obstacle.
    void note_slowness(const Facts& clusters);
    Task<Findings> ask_shadow(routing::Side shadow);
    Task<void> judge(Groups groups, Findings* findings);
    std::uint64_t failures() const;
    GateResult schema_gate(const ScopeGroup& group) const;
    GateResult deferred_gate(const ScopeGroup& group) const;
    Task<void> assess(const ScopeGroup* group, const Findings* findings, const Facts* clusters, TakeoverMap* out);
    void log_change(const TakeoverMap& all);

    const CoordinatorOptions& options_;
    const Surroundings& with_;
    const Book& book_;
    const SchemaAdjuster& adjuster_;
    GateFacts& facts_;
    Takeovers& takeovers_;
    ScopeGroups groups_{book_, options_.tenant_column};
    sync::Observations::Seen seen_;                             ///< in this pass
    std::set<proxy::UsedTable> observed_;                       ///< the tables of `seen_` that may close a gate
    sync::Observations::Seen assessed_;                         ///< those that the last assessments include
    std::array<int, 2> failed_passes_ = {};                     ///< in a row, by the shadow that gave no verdict
    std::array<std::optional<SteadyTime>, 2> slow_since_ = {};  ///< by Side
    std::uint64_t passes_begun_ = 0;
    std::uint64_t last_pass_ = 0;    ///< the number of the last one that has ended
    std::uint64_t wanted_pass_ = 0;  ///< by refresh()
    Notifier changed_;               ///< one of these three
    std::set<std::string> logged_gates_;
    LogLimit store_limit_{Seconds(600)};
    Log log_{"control"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::control
