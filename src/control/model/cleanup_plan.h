#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "control/model/migration.h"
#include "cql/schema/schema.h"
#include "routing/router.h"

namespace penumbra::control {

/// What a cleanup of one migration deletes.
struct CleanupPlan {
    struct Table {
        std::string keyspace;
        std::string name;
        std::string why_kept = {};               ///< empty: its rows are deleted
        std::optional<std::uint64_t> rows = {};  ///< an estimate, for a dry run
    };
    std::string migration;
    routing::Side cluster = routing::Side::source;  ///< that the migration has left
    std::vector<Table> tables = {};
    /// A view gets a tombstone for each row that is deleted.
    struct View {
        std::string name;
        bool is_shared = false;  ///< other tenants read the same partitions
    };
    std::vector<View> views = {};
    std::vector<std::string> obstacles = {};  ///< why the cleanup requires --force
};

enum class Counters : std::uint8_t { where_safe, everywhere };

/// The cluster that a complete or cancelled migration has left. Errc::conflict for any other migration.
Result<routing::Side> cluster_left_by(const Migration& migration);

/// `left` and `authority` are the schemas of the two clusters. A table is kept unless `router` sends all rows that the
/// cleanup would select to this migration. Pure.
std::vector<CleanupPlan::Table> plan_cleanup(const Migration& migration, const routing::Router& router,
                                             const cql::Schema& left, const cql::Schema& authority, Counters counters);

/// Sets the views and the obstacles of a plan that has its tables. Pure.
void judge_cleanup(CleanupPlan& plan, const Migration& migration, const routing::Router& router,
                   const cql::Schema& left);

}  // namespace penumbra::control
