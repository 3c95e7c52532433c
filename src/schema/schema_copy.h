#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/session.h"
#include "cql/ddl/describe.h"
#include "schema/accepted_losses.h"
#include "schema/context.h"
#include "schema/schema_changes.h"

namespace penumbra::schema {

/// Compares the whole schemas of both clusters, and gives the one that is not the primary of `--phase` what it lacks.
/// Lives on the shard that made it, which is one of both clusters'.
class SchemaCopy {
  public:
    struct Difference {
        routing::Side from = routing::Side::source;  ///< the cluster that has it as it should be
        std::vector<std::string> problems;           ///< what gates would say of a migration of everything
        std::vector<std::string> surplus;            ///< tables that only the other one has; no harm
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

    SchemaCopy(Context context, routing::Side primary);

    void accept(AcceptedLosses accepted) { accepted_ = std::move(accepted); }

    Task<Result<Difference>> diff();
    enum class DryRun : std::uint8_t { no, yes };
    /// In turn with applications' schema changes. A step that is refused does not keep the others from being made.
    Task<Result<Report>> copy(DryRun dry_run);

  private:
    struct Schemas {
        cql::SchemaPtr from, to;
    };
    Task<Result<Schemas>> look();
    /// The bodies of functions, which a Schema does not hold.
    Task<Result<cql::ddl::SchemaDetails>> read_details();
    std::vector<std::string> problems(const Schemas& schemas) const;
    std::vector<std::string> not_carried(const Schemas& schemas) const;
    /// Sends all statements to one node, which therefore knows what each depends on.
    Task<void> make_all(std::vector<std::string> statements, cql::ddl::Options options, Report* report);
    void add_step(SchemaChangeRecord step, Report& report) const;

    const Context context_;
    const routing::Side from_;
    const routing::Side to_;
    std::unique_ptr<cluster::Session> from_session_, to_session_;
    AcceptedLosses accepted_;
};

}  // namespace penumbra::schema
