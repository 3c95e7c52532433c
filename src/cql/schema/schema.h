#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cql/schema/scylla_features.h"
#include "cql/types/type.h"
#include "cql/types/uuid.h"

namespace penumbra::cql {

enum class ColumnKind : std::uint8_t { partition_key, clustering, static_, regular };
std::string_view to_string(ColumnKind kind);

struct ColumnDef {
    std::string name;
    TypePtr type;
    ColumnKind kind = ColumnKind::regular;
    int position = -1;        ///< within the partition key or the clustering columns
    bool descending = false;  ///< clustering order
    bool operator==(const ColumnDef& other) const;
};

/// What a table is that was made WITH COMPACT STORAGE, or by Thrift. None of them has row markers: a row is there as
/// long as a cell of it is.
enum class Compact : std::uint8_t {
    no,
    columns,        ///< one row per partition, with named columns
    dense,          ///< one value per row, or none but the key
    super_columns,  ///< of Thrift: a map in each row
};

/// A secondary index, by what it is on: two clusters may call it differently.
struct Index {
    std::string name;
    std::string target;      ///< "v", "keys(m)": see index_target()
    std::string class_name;  ///< of a custom one; empty: the server's own
    std::map<std::string, std::string> options;
    /// ScyllaDB feeds such an index from the table's CDC log, which the index turns on.
    bool needs_cdc() const { return class_name.ends_with("_index") && !class_name.contains('.'); }
    bool operator==(const Index&) const = default;
};
/// The target of an index in one spelling, from how a server keeps it: `"V"`, `full(f)`, `{"pk":["k"],"ck":["v"]}`.
std::string index_target(std::string_view stored);

/// What follows WITH: the CQL literal of each option by its name.
using OptionValues = std::map<std::string, std::string, std::less<>>;

/// One table (or materialized view) as a cluster has it, with the columns that CQL shows.
struct Table {
    std::string keyspace;
    std::string name;
    std::vector<ColumnDef> columns;  ///< partition key, clustering, static, regular; the last two by name
    std::int32_t default_ttl = 0;    ///< seconds, 0 is none
    std::int32_t gc_grace_seconds = 864000;
    bool is_counter = false;
    bool is_view = false;
    Compact compact = Compact::no;
    /// Of which a user without the right UNMASK reads masks (Cassandra 5.0), if that is us: then `masked_for` is our
    /// name.
    std::vector<std::string> masked;
    std::string masked_for;
    std::string rights_error;  ///< why the rights of `masked_for` are unknown; every mask then counts as `masked`
    /// Empty, or a message that says what Penumbra cannot read of this definition, and what to do. The other members
    /// may then be incomplete, so the table's rows must stay on one cluster.
    std::string unreadable;
    std::vector<Index> indexes;
    Uuid id;  ///< of this very table: one that is made again under its name has another
    /// When columns of these names were dropped, as the server counts: older values of theirs are gone for good.
    std::map<std::string, std::int64_t> dropped;
    std::string tombstone_gc;               ///< ScyllaDB: the mode; empty where the server does not say
    bool has_cdc_log = false;               ///< ScyllaDB: the option `cdc` is on
    std::int64_t propagation_delay = 3600;  ///< seconds; of `tombstone_gc`
    bool has_one_replica = false;
    std::int64_t max_reads_per_second = 0;  ///< ScyllaDB: of each partition; 0 is no limit
    OptionValues options;
    std::map<std::string, std::string> masks;  ///< the masking function of each column that has one, for any user
    std::string row_ttl_column;                ///< ScyllaDB: the column that says when its row expires
    std::string own_keyspace;                  ///< the name on its cluster; empty if that is `keyspace`
    std::vector<std::string> triggers;
    std::vector<std::string> unknown;  ///< what no statement can set, such as "the extension x"
    // Of a view:
    std::string base;
    std::string where_clause;
    bool all_columns = false;
    /// Cassandra 6: what follows CHECK, for each column that has constraints.
    std::map<std::string, std::string> constraints;

    const ColumnDef* column(std::string_view column_name) const;
    /// The entry of `dropped` in microseconds. Cassandra stores milliseconds, and ScyllaDB microseconds.
    std::optional<std::int64_t> dropped_at(const std::string& column_name) const;
    std::vector<const ColumnDef*> of_kind(ColumnKind kind) const;
    std::vector<const ColumnDef*> partition_key() const { return of_kind(ColumnKind::partition_key); }
    std::vector<const ColumnDef*> clustering() const { return of_kind(ColumnKind::clustering); }
    /// A tombstone is kept at least this long. A write that arrives later may restore what it has deleted.
    std::chrono::seconds tombstone_life() const;
    /// keyspace.table with quotes where CQL needs them.
    std::string cql_name() const;
    /// The same for CQL that an operator runs directly on its cluster.
    std::string own_cql_name() const;
    bool operator==(const Table&) const = default;
};

/// A function or an aggregate, as its callers see it.
struct Function {
    std::string keyspace;
    std::string signature;  ///< "f(int, text)"
    std::string returns;
    bool is_aggregate = false;
    bool operator==(const Function&) const = default;
};

/// What a cluster says its schema is, at one schema version. Immutable once shared.
class Schema {
  public:
    const Table* table(std::string_view keyspace, std::string_view name) const;
    bool has_keyspace(std::string_view keyspace) const { return keyspaces_.contains(std::string(keyspace)); }
    TypePtr udt(std::string_view keyspace, std::string_view name) const;
    /// Every table, by keyspace and name.
    std::vector<const Table*> tables() const;
    const std::map<std::string, std::string>& keyspaces() const { return keyspaces_; }
    std::vector<TypePtr> udts(std::string_view keyspace) const;
    const std::vector<Function>& functions() const { return functions_; }

    /// What a server keeps for itself among the users' tables, and another one neither has nor takes: ScyllaDB's
    /// `t$paxos`, `t_scylla_cdc_log`, the views behind its indexes, and its audit log.
    bool is_servers_own(const Table& table) const;
    bool is_scylla() const { return table("system_schema", "scylla_tables") != nullptr; }
    /// ScyllaDB before 2025.4 refuses conditional writes to tables of a keyspace that uses tablets.
    bool refuses_conditions(std::string_view keyspace) const {
        return !features_.contains(feature::kConditionsWithTablets) && uses_tablets(keyspace);
    }
    bool uses_tablets(std::string_view keyspace) const { return keyspace_options(keyspace).contains("tablets"); }
    /// Without the replication, and without options that have their default.
    const OptionValues& keyspace_options(std::string_view keyspace) const;
    /// Empty for Cassandra.
    const Features& features() const { return features_; }
    /// The table whose changes this one logs. Null if it is no CDC log.
    const Table* base_of_cdc_log(const Table& log) const;
    /// Whether a statement about that keyspace means the same under both schemas.
    bool has_same_keyspace(const Schema& other, std::string_view keyspace) const;

    // Building.
    void add_keyspace(std::string name, std::string replication) {
        keyspaces_.emplace(std::move(name), std::move(replication));
    }
    void add_table(Table table);
    void add_udt(TypePtr type);
    void add_function(Function function) { functions_.push_back(std::move(function)); }
    OptionValues& edit_keyspace_options(const std::string& keyspace) { return keyspace_options_[keyspace]; }
    void set_features(Features features) { features_ = std::move(features); }

  private:
    std::map<std::string, std::string> keyspaces_;  // name -> replication, as text
    std::map<std::string, std::map<std::string, Table, std::less<>>, std::less<>> tables_;
    std::map<std::string, std::map<std::string, TypePtr, std::less<>>, std::less<>> udts_;
    std::vector<Function> functions_;
    std::map<std::string, OptionValues, std::less<>> keyspace_options_;
    Features features_;
};
using SchemaPtr = std::shared_ptr<const Schema>;

/// system, system_schema, system_auth, …: the keyspaces of the servers themselves.
bool is_system_keyspace(std::string_view keyspace);

/// What decides Table::tombstone_life(), such as "gc_grace_seconds = 0".
std::string tombstone_setting(const Table& table);

/// Empty unless the user type has a field of an unreadable_type().
std::string type_problem(const DataType& udt);

/// What to do about Table::masked; empty: nothing.
std::string mask_problem(const Table& table);

/// What keeps rows of `left` from being written into `right`, or questions that `left` answers from being answered the
/// same way there: a missing table, column or index, another type, key or lifetime. Empty: they agree.
std::vector<std::string> differences(const Table& left, const Table* right);

}  // namespace penumbra::cql
