#pragma once

#include <array>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/cluster.h"
#include "cql/ddl/translate.h"
#include "schema/owed_schema.h"
#include "schema/schema_changes.h"
#include "schema/schema_turns.h"
#include "schema/table_orders.h"

namespace penumbra::schema {

/// Why a statement that removes the rows of this table or keyspace must not run on the target, or an empty text. An
/// error means that this is not known.
using RemovalCheck = std::function<Task<Result<std::string>>(SchemaObject)>;

/// A role statement that both clusters have applied.
struct AppliedRoleChange {
    std::string text;                        ///< as the second cluster got it, before RoleWatch::admit
    std::array<std::string, 2> hashes = {};  ///< by Side: of the password that it has set, where that is known
    bool had_role = false;                   ///< a CREATE has found the role on the second cluster
};

/// Keeps role statements away from what other people have on the target. Both members may be empty. Any shard.
struct RoleWatch {
    /// The statements that the target gets for this qualified one: itself, or at least one narrower GRANT or REVOKE.
    /// Errc::conflict says why it gets none.
    std::function<Task<Result<std::vector<std::string>>>(std::string)> admit = {};
    std::function<Task<Unit>(AppliedRoleChange)> note = {};
};

/// Statements for the target, with the source's names.
struct TargetChanges {
    std::vector<std::string> statements;
    std::string keyspace = {};  ///< completes their names
    /// The operator says that these tables of the target are the source's.
    std::set<std::pair<std::string, std::string>> stated = {};
};

/// Keeps schema changes away from other people's objects on the target. Any shard. A default one allows everything.
struct TargetGuard {
    /// For each statement, why it must not run, or an empty text. An error means that this is not known.
    std::function<Task<Result<std::vector<std::string>>>(TargetChanges)> objections = {};
    /// Call it when the target's schema shows the statements. It also takes the schema from before them.
    std::function<Task<void>(TargetChanges, cql::SchemaPtr)> note_created = {};
};

/// The dependencies of SchemaKeeper and SchemaCopy. The proxy shares them for the schema changes of clients.
struct Context {
    std::array<cluster::Cluster*, 2> clusters{};  ///< by Side
    std::array<cql::ddl::Options, 2> ddl;         ///< by the Side that statements are translated for
    sync::RangeOrders* range_orders = nullptr;
    std::shared_ptr<SchemaChanges> schema_changes;
    std::shared_ptr<SchemaTurns> schema_turns;
    std::shared_ptr<OwedSchema> owed_schema;
    Nanos request_timeout{};
    Nanos schema_timeout{};
    /// Closes and opens tables by OwedSchema::closed_tables(). May be empty.
    std::function<Task<void>()> on_pending_schema = {};
    RemovalCheck check_removal = {};  ///< may be empty
    RoleWatch roles = {};
    TargetGuard target_guard = {};

    cluster::Cluster& cluster(routing::Side side) const { return *clusters[static_cast<std::size_t>(side)]; }
    /// The options for a change that the other cluster has made already.
    cql::ddl::Options ddl_for(routing::Side side) const;
};

/// Calls Context::on_pending_schema, if there is one.
Task<void> publish_pending(std::function<Task<void>()> on_pending_schema);

/// Calls RoleWatch::admit for the target. The source gets the statement as it is.
Task<Result<std::vector<std::string>>> admit_role_change(RoleWatch watch, routing::Side to, std::string text);

/// Asks `check` if the statement removes rows.
Task<Result<std::string>> removal_refusal(RemovalCheck check, const cql::Statement* statement, std::string keyspace);

/// These two ask the guard about one statement.
Task<Result<std::string>> objection_to(TargetGuard guard, std::string text, std::string keyspace);
Task<void> note_if_created(TargetGuard guard, const cql::Statement* statement, std::string keyspace,
                           cql::SchemaPtr before);

}  // namespace penumbra::schema
