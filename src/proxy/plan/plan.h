#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/container/small_vector.hpp>
#include <boost/smart_ptr/local_shared_ptr.hpp>

#include "base/bytes.h"
#include "cluster/table_route.h"
#include "cql/language/statement.h"
#include "cql/protocol/requests.h"
#include "proxy/plan/login_limit.h"
#include "proxy/plan/repeated_names.h"
#include "proxy/plan/value_source.h"
#include "proxy/plan/volatiles.h"
#include "routing/router.h"
#include "sync/evidence/observations.h"
#include "sync/evidence/written_tables.h"
#include "sync/rows/treatment.h"

namespace penumbra::proxy {

/// How a write gets to the shadow (README.md, "What happens to a statement").
enum class Mirroring : std::uint8_t {
    exact,   ///< the same frame at the same timestamp: may be sent again
    once,    ///< the same frame, but a repeat would double it (lists, counters): a failure is a resync
    resync,  ///< not sent; the rows are read back from the primary (conditions, volatile functions, list elements)
};

/// See collection_effect().
struct CollectionEffect {
    std::string text;
    std::vector<ValueSource> values;
};
using CollectionEffectPtr = std::shared_ptr<const CollectionEffect>;

struct CellRemoval;

/// See read_back_of().
struct ReadBack {
    std::string select;  ///< binds the key; returns the value, WRITETIME and TTL of each column
    std::string write;   ///< an INSERT binds columns, key and TTL; an UPDATE binds TTL, columns and key
    bool is_insert = false;
    std::vector<ValueSource> columns;  ///< only markers matter: they may be unset
    /// Set in place of the others for a write of a list. They bind the key, and return only timestamps. The first one
    /// leaves out the lists, and is empty if no column remains.
    std::string select_times;
    std::string select_times_with_lists;

    bool is_for_list() const { return !select_times_with_lists.empty(); }
};
using ReadBackPtr = std::shared_ptr<const ReadBack>;

bool is_unfrozen_list(const cql::ColumnDef* column);

/// An INSERT JSON into a table with static columns: see writes_json_statics().
struct JsonStatics {
    const cql::Table* table = nullptr;
    std::optional<ValueSource> document = std::nullopt;  ///< set if the bound document decides
};

/// The table or keyspace whose size a SELECT of system.size_estimates or system.table_estimates asks for.
struct EstimatedTable {
    ValueSource keyspace;
    std::optional<ValueSource> table;
};

/// Whether a write replaces or deletes elements of collections, so that their timestamps decide its result.
enum class ElementChange : std::uint8_t {
    none,
    beside_cells,  ///< a copy dates these elements in the unit of the row's other cells
    alone,
};

/// One table's share of a statement: a DML statement, or one child of a batch.
struct PlanPart {
    const routing::TableRoutes* routes = nullptr;  ///< lives in the plan's router
    std::string keyspace;
    std::string table;
    sync::TableKey table_key = sync::kAnyTable;
    std::optional<ValueSource> tenant;
    std::vector<ValueSource> key;  ///< the partition key's columns in order; empty when the text does not say all
    /// The clustering columns in order; empty when the text does not say all.
    std::vector<ValueSource> clustering;
    std::shared_ptr<const std::string> key_only;  ///< null for most: see key_only_insert()
    /// By Side: where its rows are. Looked up by the shard that made the plan, which alone uses it.
    mutable cluster::TableRoutePtr place[2];
    std::optional<ValueList> tenant_list;  ///< in place of `tenant`
    std::vector<ValueList> key_lists;      ///< in place of `key`, for a statement with IN
    CollectionEffectPtr collection_effect;
    std::optional<std::int32_t> default_ttl;          ///< of its table, unless that is unknown or has counters
    std::uint64_t shape = 0;                          ///< see shape_hash()
    std::vector<std::string> restricted;              ///< the columns that a SELECT searches by; empty without closures
    bool is_delete = false;
    bool deletes_rows = false;                        ///< a DELETE that names no columns
    bool is_unknown = false;                          ///< see Plan::unknown_table
    std::shared_ptr<const JsonStatics> json_statics;  ///< null for most
    std::shared_ptr<const CellRemoval> cell_removal;  ///< null for most
    ElementChange element_change = ElementChange::none;
    std::optional<ValueSource> ttl;  ///< of USING TTL, unless only a server can evaluate it
};

/// A bind marker of a write whose value is JSON that may hold a timestamp (ServerTimes).
struct JsonSource {
    ValueSource value;  ///< without a name where the text gives the marker none
    const cql::Table* row_of = nullptr;
};

/// It counts only for a request whose TTL is not 0. Mappers bind 0 in every write.
struct TtlObservation {
    std::optional<ValueSource> ttl;  ///< nothing if only a server can evaluate it
    sync::Observation observation;
};

/// What a statement asks of us under one router: worked out once per prepared statement and router. Immutable.
struct Plan {
    enum class Kind : std::uint8_t {
        read,           ///< one cluster answers
        write,          ///< both, as the route says
        schema_change,  ///< primary, then shadow, then everybody's schema
        truncate,       ///< primary, then shadow
        use,
        virtual_table,    ///< system.local, peers, peers_v2: answered here
        protected_table,  ///< a write to one of those, or to system_schema: refused
        role_change,      ///< roles and grants: primary, then the other cluster
        primary_only,     ///< service levels, writes to system tables: never shadowed
    };
    Kind kind = Kind::read;
    Mirroring mirroring = Mirroring::exact;
    std::vector<PlanPart> parts;
    /// Names a table that the schema does not know: it may have been created elsewhere a moment ago.
    bool unknown_table = false;
    /// Needs the connection's keyspace to be understood by a server.
    bool needs_keyspace = false;
    bool is_select = false;
    bool is_counter = false;
    bool is_conditional = false;
    /// The order of list elements depends on when the write arrives. An overwrite at a current timestamp does not.
    bool orders_lists = false;
    bool deletes_rows = false;      ///< see PlanPart
    bool inserts_key_only = false;  ///< see PlanPart::key_only
    bool removes_cells = false;     ///< see PlanPart::cell_removal
    bool deletes_range = false;     ///< such a DELETE may cover several rows of a partition
    /// It may write with a TTL, which each cluster counts from the moment at which it applies the write.
    bool may_expire = false;
    /// Another cluster may compute other values from it.
    bool is_volatile = false;
    /// A read of system_traces: the trace is on the cluster that ran the traced request.
    bool reads_traces = false;
    /// A read whose answer may name the cluster or its data centres (ShownNames).
    bool tells_names = false;
    /// ConditionUse knows of it. The shard's that made the plan.
    mutable bool condition_noted = false;
    /// When the shard last reported it, and with which age in seconds.
    struct NotedAge {
        std::int64_t at = 0, age = 0;
    };
    mutable NotedAge late_write, old_write;  ///< see the Observation::Kind of each name
    /// Until then the shard sends it to the shadow only after the primary's result: see MirroredWrite::run().
    mutable SteadyTime follows_primary_until = {};
    mutable std::optional<bool> has_tables_on_both = {};  ///< from its first shadowed write on
    /// Our grammar does not cover it to its end: what its text does beyond what was found is not known.
    bool not_understood = false;
    /// INSERT JSON .. IF NOT EXISTS: every ScyllaDB so far takes it and passes over the condition.
    bool has_json_condition = false;
    /// A SELECT of system_schema whose rows come from both clusters: see schema_read().
    bool reads_borrowed_schema = false;
    /// Cassandra's BEGIN TRANSACTION. Its parts have only a table and its routes.
    bool is_transaction = false;
    bool has_json_statics = false;                    ///< in one of its parts
    bool writes_unreadable_table = false;             ///< see cql::Table::unreadable
    std::shared_ptr<const EstimatedTable> estimated;  ///< null for most
    std::shared_ptr<const LoginLimit> login_limit;    ///< null for most
    /// A DESCRIBE or a SELECT whose rows may name objects that Penumbra does not own: see schema_read().
    bool lists_objects = false;
    bool names_role_table = false;
    std::optional<routing::Side> described_on;  ///< of a DESCRIBE, which has no parts
    std::uint64_t system_shape = 0;             ///< see system_shape_of()
    /// One of those six, or it may touch closed rows. Other requests pay one branch for all.
    bool needs_screening = false;
    /// The table whose CDC log a SELECT reads, in the keyspace of its part. Empty for other statements.
    std::string cdc_base;
    std::vector<JsonSource> json;
    /// Each USING TIMESTAMP of a write.
    std::vector<ValueSource> timestamps;
    RepeatedNamesPtr repeated_names;  ///< null as a rule
    /// Null unless all that keeps the write from being sent to both is what can become a value.
    VolatilesPtr volatiles;
    ReadBackPtr read_back;
    routing::RouterPtr router;
    /// Recorded when a cluster has executed the statement. Empty for most.
    std::vector<sync::Observation> observations;
    std::vector<sync::Observation> observations_of_null;  ///< the same, if the request binds a null
    std::vector<TtlObservation> observations_of_ttl;
    /// See sync::Footprint. A bound null may remove from any written column.
    sync::ColumnSet written_columns = 0, removed_columns = 0;

    /// Null if the router's schema lacks the table.
    const cql::Table* table_of(const PlanPart& part) const {
        return router->schema() ? router->schema()->table(part.keyspace, part.table) : nullptr;
    }
};
/// Of one shard: plans and what holds them never leave the shard that made them, so counting needs no atomics.
using PlanPtr = boost::local_shared_ptr<const Plan>;

/// The keyspace that a statement of kind protected_table may not write to.
std::string_view protected_keyspace(const cql::Statement& statement, std::string_view keyspace);

/// `keyspace`: what completes unqualified names, empty if nothing.
PlanPtr make_plan(const cql::Statement& statement, std::string_view keyspace, routing::RouterPtr router);

/// What a request touches, mostly one of each.
using Phases = boost::container::small_vector<routing::Phase, 8>;
using Scopes = boost::container::small_vector<routing::ScopeId, 2>;

/// Where one request goes: its phase, and every scope that it belongs to (for fences and for the journal).
struct Routed {
    routing::Phase phase = routing::Phase::source_only;
    Scopes scopes;
    bool operator==(const Routed&) const = default;
};
using Tenants = boost::container::small_vector<BytesView, 16>;
/// The tenants that the part names with these values. Nothing if it may be about any tenant.
std::optional<Tenants> named_tenants(const PlanPart& part, const cql::ValuesView& values);

/// The routes of all rows that the part may touch with these values. It allocates, unlike collect_routes().
std::vector<routing::Route> routes_of(const PlanPart& part, const cql::ValuesView& values);

/// Adds the phases and scopes of all rows that a request with these values may touch.
void collect_routes(const Plan& plan, const cql::ValuesView& values, Phases& phases, Scopes& scopes);

/// Whether servers would make different times of what is bound: the write is Mirroring::resync then. Asked only of
/// plans that have `json`.
bool binds_server_time(const Plan& plan, const cql::ValuesView& values);

/// The oldest timestamp at which the write's cells may be stored, given the one of its frame. Nothing if the proxy or a
/// server chooses them all.
std::optional<std::int64_t> oldest_timestamp(const Plan& plan, const cql::ValuesView& values,
                                             std::optional<std::int64_t> of_frame);

/// The token of the partition, if the request says which; `scratch` is reused.
std::optional<cql::Token> token_of(const PlanPart& part, const cql::ValuesView& values, Bytes& scratch);
/// The same for all partitions of a write, also with IN. It has one empty element if the request does not say which.
using PartitionTokens = boost::container::small_vector<std::optional<cql::Token>, 8>;
PartitionTokens tokens_of(const PlanPart& part, const cql::ValuesView& values, Bytes& scratch);

/// The clustering columns of the one row that a part is about; none where it is about several, or does not say.
using ClusteringKey = boost::container::small_vector<BytesView, 4>;
ClusteringKey clustering_key(const PlanPart& part, const cql::ValuesView& values);

/// The serialized partition key of a part; false, and nothing appended, when it is not all there.
bool append_partition_key(const PlanPart& part, const cql::ValuesView& values, Bytes& out);

}  // namespace penumbra::proxy
