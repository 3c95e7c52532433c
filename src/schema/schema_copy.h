#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cluster/session.h"
#include "cql/ddl/describe.h"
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
    };
    struct Report {
        routing::Side from = routing::Side::source;
        /// One for each statement, in order. In a dry run `sent` is what would be.
        std::vector<SchemaChangeRecord> steps;
        std::vector<std::string> left;  ///< what it does not mend, or would not
    };

    SchemaCopy(Context context, routing::Side primary);

    Task<Result<Difference>> diff();
    enum class DryRun : std::uint8_t { no, yes };
    /// In turn with applications' schema changes. A step that is refused does not keep the others from being made.
    Task<Result<Report>> copy(DryRun dry_run);

  private:
    struct Schemas {
        cql::SchemaPtr from, to;
    };
    Task<Result<Schemas>> look();
    /// The properties and bodies that `from` has in its system tables alone.
    Task<Result<cql::ddl::SchemaDetails>> read_details();

    const Context context_;
    const routing::Side from_;
    const routing::Side to_;
    std::unique_ptr<cluster::Session> from_session_, to_session_;
};

}  // namespace penumbra::schema
