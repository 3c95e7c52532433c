#pragma once

#include <list>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "control/failover/dependencies.h"
#include "control/model/adjustment_plan.h"
#include "control/model/workflow.h"
#include "control/store/book.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

/// Carries out plan_adjustments(). Lives on the control shard.
///
/// A record is stored before its part is suspended, and removed after the part is restored.
class SchemaAdjuster {
  public:
    /// Keeps the background loop from undoing what a command has prepared. Ends with the command.
    class Intent {
      public:
        Intent(SchemaAdjuster& adjuster, const Migration& migration, Move move);
        Intent(SchemaAdjuster& adjuster, const Migration& migration, JobKind kind);
        ~Intent();
        Intent(const Intent&) = delete;
        Intent& operator=(const Intent&) = delete;

      private:
        friend class SchemaAdjuster;
        SchemaAdjuster& adjuster_;
        routing::Scope scope_;
        ScopeUse use_;
    };

    SchemaAdjuster(Book& book, const Surroundings& surroundings, routing::Phase default_phase,
                   routing::TenantColumns tenant_column);

    void configure(bool defer_indexes, schema::AcceptedLosses accepted);
    Task<Status> load();
    /// Follows copies that end, and schemas that change, until `stop`.
    static Task<void> watch(SchemaAdjuster* self, StopSignal* stop);

    /// Adjusts the tables of the intent. Returns whether a schema has changed.
    Task<Result<bool>> prepare(const Intent* intent);
    /// Restores what the scope needs no longer. watch() repeats what fails.
    Task<void> release(routing::Scope scope);

    /// The schema of a cluster with its suspended parts. Null if it is not known.
    cql::SchemaPtr whole_schema(routing::Side side) const;
    /// Why the move must wait. Changes nothing.
    std::vector<std::string> conflicts(const Migration& migration, Move move) const;
    const schema::AcceptedLosses& accepted() const { return settings_.accepted; }
    const Adjustments& recorded() const { return recorded_; }
    /// Empty unless the last attempt of watch() failed.
    const std::string& last_error() const { return last_error_; }

  private:
    AdjustmentFacts facts(const ScopeUse* intent) const;
    bool is_away(routing::Side side) const;
    /// Leaves out the steps for a cluster that is down.
    AdjustmentPlan plan(const routing::Scope* only, const ScopeUse* intent) const;
    Task<Result<bool>> adjust(const routing::Scope* only, const ScopeUse* intent);
    /// Looks for other people's tenants in the tables of the target that the steps would suspend a part of.
    Task<Status> find_shared_tables(std::vector<AdjustmentStep> steps, const ScopeUse* intent);
    Task<Status> carry_out(AdjustmentStep step, const ScopeUse* intent);
    Task<Status> create_paxos_tables(const routing::Scope* only, const ScopeUse* intent, const StopSignal* stop);
    Task<Status> create_paxos_table(routing::Side side, const cql::Table* table);

    Book& book_;
    const Surroundings& surroundings_;
    AdjustmentFacts settings_;  ///< without schemas, uses and intent
    Adjustments recorded_;
    std::set<std::pair<routing::Side, cql::Uuid>> with_paxos_;  ///< by table id; the schema may not show it
    std::list<const Intent*> intents_;
    std::string last_error_;  ///< of watch()
    Notifier changed_;        ///< the settings have changed, an intent has ended, or release() has failed
    Turnstile turns_;
    Log log_{"control"};
};

}  // namespace penumbra::control
