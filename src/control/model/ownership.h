#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "control/model/migration.h"
#include "control/model/replica_counts.h"
#include "control/model/state_identity.h"
#include "cql/schema/schema.h"
#include "routing/closures.h"
#include "routing/router.h"
#include "schema/emptied_tables.h"
#include "schema/owed_schema_change.h"

/// Which migration owns a row follows from the migrations' scopes and the table's tenant key. Both are stored, so a
/// change of the schema cannot move a row to another authority: the table is closed instead. Pure.
namespace penumbra::control {

using TableName = std::pair<std::string, std::string>;  ///< keyspace and table
using Schemas = std::array<cql::SchemaPtr, 2>;          ///< by Side; null while unknown

/// Null if the cluster lacks the table, or if its schema is unknown.
inline const cql::Table* table_on(routing::Side side, const Schemas& schemas, const TableName& name) {
    const auto& schema = schemas[static_cast<std::size_t>(side)];
    return schema ? schema->table(name.first, name.second) : nullptr;
}

/// A table as it was when its rows got their owners.
struct TableRecord {
    enum class Origin : std::uint8_t {
        own,        ///< the source had it, or a client created it through the proxy
        foreign,    ///< only the target has it, for somebody else
        contested,  ///< it was foreign, and the source has a table of that name now
    };

    /// By Side: the table's id, its tenant key and its dropped columns. Empty where the cluster lacks the table.
    std::array<std::string, 2> identity = {};
    std::string tenant_key = {};  ///< the position and type of the tenant in a row; empty without tenants
    Origin origin = Origin::own;
    bool had_every_tenant = false;  ///< a migration that is gone has brought the target all its tenants

    bool operator==(const TableRecord&) const = default;
};
using TableRecords = std::map<TableName, TableRecord>;

/// What is stored besides the migrations and the tables.
struct ServiceRecord {
    enum class Claim : std::uint8_t {
        alike,  ///< the source has had the same definition; its rows have not been judged
        own,    ///< Penumbra created or adopted it, or the operator has named it
    };
    /// The nodes of a cluster as LossWatch last saw them.
    struct Ring {
        std::vector<std::string> hosts = {};
        WallMicros changed_at = 0;  ///< when it saw the last change, or 0
        bool operator==(const Ring&) const = default;
    };

    /// Tables that a cluster must not serve yet: it lacks a schema change, or builds a view.
    std::vector<routing::ClosedTable> unready = {};
    /// After a restore or a takeover: keyspaces in which tenants outside migrations may have moved. The empty name
    /// stands for all.
    std::set<std::string> unconfirmed = {};
    StateIdentity identity = {};
    /// The target may have rows of these tenants, although no migration names them any more.
    std::set<std::string> former_tenants = {};
    /// A restored state may have forgotten a cleanup, whose tombstones would hide a copy.
    bool was_restored = false;
    /// By Side: the cluster has every row outside migrations. It was their primary while they were shadowed, or there
    /// were none when shadowing began.
    std::array<bool, 2> has_default_rows = {};
    /// By Side: when each node last started, by its host id.
    std::array<std::map<std::string, std::int64_t>, 2> node_starts = {};
    /// By Side and keyspace: the `node_starts` of the nodes that may have any of its writes only in memory. The empty
    /// name stands for all keyspaces.
    std::array<std::map<std::string, std::map<std::string, std::int64_t>>, 2> undurable = {};
    /// By Side: the cluster has synced its writes from before this time. RestartWatch advances the time only when
    /// it passes the start of a shadowing.
    std::array<WallMicros, 2> synced_until = {};
    /// By Side: the host ids of the last check, without those that have handed their rows over.
    std::array<std::set<std::string>, 2> hosts = {};
    /// By Side.
    std::array<Ring, 2> rings = {};
    /// By Side and keyspace.
    std::array<std::map<std::string, ReplicaCounts>, 2> replicas = {};
    /// In a fleet: the leader's pending schema changes, oldest first and without their ids.
    std::vector<schema::OwedSchemaChange> pending_ddl = {};
    /// The times of the changes that a leader took from `pending_ddl`. A former leader may still have them on its disk.
    std::set<std::int64_t> inherited_ddl = {};
    /// While the journal of a former leader is missing: the TRUNCATEs and DROPs that may have overtaken its writes.
    std::vector<schema::Removal> removals = {};
    /// By object_key(). See TargetOwnership.
    std::map<std::string, Claim> target_objects = {};

    bool operator==(const ServiceRecord&) const = default;
};

/// The record of a table that a cluster has. A cluster whose schema is unknown keeps its part of `before`. The tenant
/// key of the same table stays, unless `may_change_key`.
TableRecord record_of(const TableName& name, const TableRecord& before, const Schemas& schemas,
                      const routing::TenantColumns& columns, bool may_change_key);

/// The type in TableRecord::tenant_key. Null if it is no built-in one.
cql::TypePtr tenant_type_of(const TableRecord& record);

/// Whether the record is of the table that the target has now.
bool knows_target_table(const TableRecord& record, const TableName& name, const Schemas& schemas);

/// The tables of both clusters that can belong to a migration.
std::set<TableName> user_tables(const Schemas& schemas);
/// The same, and the stored ones.
std::set<TableName> known_tables(const TableRecords& records, const Schemas& schemas);

/// Names the foreign tables. Empty if there are none.
std::vector<routing::TablePattern> foreign_tables(const TableRecords& records, const Schemas& schemas);

/// Takes the foreign tables out of the migration, in place of earlier ones. A complete migration of whole tables keeps
/// them: it only passes requests to the target, where applications now make their tables.
void leave_out_foreign(Migration& migration, const std::vector<routing::TablePattern>& foreign);

/// What leave_out_foreign() has taken out of the migration, as patterns.
std::vector<std::string> foreign_tables_of(const Migration& migration);

/// Whether the target may have rows that the migration has brought.
inline bool has_ever_begun(const Migration& migration) {
    return migration.phase != routing::Phase::source_only || migration.last_switch.has_value();
}

/// The tables whose tenant key on a cluster is not the stored one, and which a migration that has begun depends on.
/// Also the contested tables that are shadowed as a whole.
std::vector<routing::ClosedTable> disputed_tables(const TableRecords& records, const Schemas& schemas,
                                                  const routing::TenantColumns& columns,
                                                  const std::vector<const Migration*>& migrations);

/// Fails while a table of the migration is disputed only by the phases of a backup. A confirmed phase would leave the
/// rename as the only remedy, which is wrong if the migration was cancelled before the key changed.
Status check_restored_keys(const Migration& migration, const TableRecords& records, const Schemas& schemas,
                           const routing::TenantColumns& columns, const std::vector<const Migration*>& migrations);

/// Whether another tenant key of this table would move rows into or out of a migration that has begun.
bool pins_tenant_key(const cql::Table& table, const std::vector<const Migration*>& migrations);

/// A follower hears of a migration only when it begins. One of whole tables takes later tables from named tenants even
/// before that. These are the tables whose routes may depend on such a migration, among those that are not `earlier`
/// than the read of `migrations`.
std::vector<routing::ClosedTable> undecided_tables(const std::set<TableName>& earlier, const Schemas& schemas,
                                                   const std::vector<Migration>& migrations);

/// `disputed` comes from disputed_tables().
routing::Closures closures_of(const ServiceRecord& service, std::vector<routing::ClosedTable> disputed,
                              const std::vector<const Migration*>& migrations);

}  // namespace penumbra::control
