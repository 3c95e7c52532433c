#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/session.h"
#include "cql/ddl/describe.h"
#include "routing/router.h"
#include "schema/accepted_losses.h"
#include "schema/context.h"
#include "schema/schema_changes.h"

namespace penumbra::schema {

/// Compares the whole schemas of both clusters, and gives the one that is not the primary of `--phase` what it lacks.
/// The primary gets the tables, indexes and views that only the other cluster has, if it is their shadow. Complete
/// tables are left out.
/// Lives on the shard that made it, which is one of both clusters'.
class SchemaCopy {
  public:
    struct Difference {
        routing::Side from = routing::Side::source;  ///< the cluster that has it as it should be
        std::vector<std::string> problems;           ///< what gates would say of a migration of everything
        std::vector<std::string> surplus;            ///< tables that only the other one has
        std::vector<std::string> not_carried;        ///< see Report
    };
    struct Report {
        routing::Side from = routing::Side::source;
        /// One for each statement, in order. In a dry run `sent` is what would be.
        std::vector<SchemaChangeRecord> steps;
        std::vector<std::string> left;  ///< what it does not mend, or would not
        /// Options, extensions, triggers and kinds of index that the other cluster lacks, with the consequence.
        std::vector<std::string> not_carried;
        bool nodes_agree = true;
    };

    /// `router` returns the newest router.
    SchemaCopy(Context context, routing::Side primary, std::function<routing::RouterPtr()> router);

    void accept(AcceptedLosses accepted) { accepted_ = std::move(accepted); }

    /// Returns a cluster's schema with what Penumbra has suspended there. Such a part is neither missing nor lost.
    using WithSuspended = std::function<cql::SchemaPtr(const cql::SchemaPtr&, const cql::Schema& other, routing::Side)>;
    void count_suspended(WithSuspended with_suspended) { with_suspended_ = std::move(with_suspended); }

    /// These tables of the primary are not copied.
    void leave_out(std::vector<routing::TablePattern> tables) { left_out_ = std::move(tables); }

    Task<Result<Difference>> diff();
    enum class DryRun : std::uint8_t { no, yes };
    using TableNames = std::set<std::pair<std::string, std::string>>;
    /// In turn with applications' schema changes. A step that is refused does not keep the others from being made.
    /// The primary also gets the `taken` tables, which the router of a dry run still leaves out.
    /// The target gets no statement that Context::target_guard objects to. See TargetChanges for `stated`.
    Task<Result<Report>> copy(DryRun dry_run, TableNames taken = {}, TableNames stated = {});

  private:
    struct Schemas {
        cql::SchemaPtr from, to;  ///< without complete tables and keyspaces
    };
    Task<Result<Schemas>> look();
    std::vector<std::string> problems(const Schemas& schemas) const;
    std::vector<std::string> not_carried(const Schemas& schemas) const;
    /// The statements for the tables, indexes and views that only `to_` has, and whose shadow is `from_`.
    std::vector<std::string> statements_back(const Schemas& schemas, const TableNames& taken) const;
    /// Returns the statements that the target may get, and adds a refused step for each of the others.
    Task<Result<std::vector<std::string>>> permitted(std::vector<std::string> statements, TableNames stated,
                                                     Report* report);
    /// Adds the steps that make_all() would take.
    Task<void> plan_all(routing::Side side, std::vector<std::string> statements, cql::SchemaPtr tables, Report* report);
    /// Sends all statements to one node, which therefore knows what each depends on. They describe `tables`.
    Task<void> make_all(routing::Side side, std::vector<std::string> statements, cql::SchemaPtr tables, Report* report);
    void add_step(routing::Side side, SchemaChangeRecord step, Report& report) const;
    cluster::Session& session(routing::Side side) const { return side == to_ ? *to_session_ : *from_session_; }

    const Context context_;
    const routing::Side from_;
    const routing::Side to_;
    const std::function<routing::RouterPtr()> router_;
    std::unique_ptr<cluster::Session> from_session_, to_session_;
    AcceptedLosses accepted_;
    WithSuspended with_suspended_;
    std::vector<routing::TablePattern> left_out_;
};

}  // namespace penumbra::schema
