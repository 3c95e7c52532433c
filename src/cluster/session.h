#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "cql/protocol/rows.h"
#include "cql/schema/schema.h"
#include "cql/types/cell.h"
#include "cql/types/token.h"
#include "runtime/endpoint.h"
#include "runtime/task.h"

namespace penumbra::cluster {

struct QueryOptions {
    cql::Consistency consistency = cql::Consistency::local_quorum;
    std::int32_t page_size = 0;             ///< rows; 0 is unpaged
    Bytes paging_state;                     ///< from Rows::paging_state, empty at the start
    std::optional<std::int64_t> timestamp;  ///< default timestamp of writes, microseconds
    Deadline by = Deadline::never();        ///< never: the cluster's own request timeout from now
    std::string datacenter = {};  ///< of the coordinator; empty: the local one
    bool is_urgent = false;       ///< clients wait for it, so it does not wait for a PartitionPace
    /// Called after each request that was sent, with its time and its bytes on the link. May be empty.
    std::function<void(Nanos took, std::uint64_t link_bytes)> observe = {};
};

/// One write of a batch. The caller's until the answer.
struct BoundStatement {
    std::string_view text;
    std::span<const cql::CellView> values;  ///< one for each of its markers
};

struct PartitionName {
    std::string_view keyspace;
    std::string_view table;
    cql::Token token;
};

/// Coroutine access to one cluster for everything that is not the request path: copy, verify, replay, system tables.
/// Belongs to one shard (Cluster::session() of that shard) and shares its connections.
class Session {
  public:
    virtual ~Session() = default;

    /// Runs `text` (names qualified) with `values` for its markers, prepared behind the scenes when there are any and
    /// routed to a replica when the partition key is bound. An ERROR from the server is Errc::server with its code in
    /// `detail`; a write that ends as Errc::timeout or Errc::closed may have happened.
    virtual Task<Result<cql::Rows>> execute(std::string text, std::vector<cql::Cell> values, QueryOptions options) = 0;
    /// The same for a text without markers, unpaged.
    Task<Result<cql::Rows>> read_at(cql::Consistency consistency, std::string text, Deadline by = Deadline::never()) {
        QueryOptions options;
        options.consistency = consistency;
        options.by = by;
        return execute(std::move(text), {}, std::move(options));
    }

    /// Runs writes as one UNLOGGED BATCH, prepared as above, on a replica of the first one's partition. Statements that
    /// share their text best share the very same characters: then it is looked up once.
    virtual Task<Status> batch(std::vector<BoundStatement> statements, QueryOptions options) = 0;

    /// Sends one request frame (any stream id) to a node and gives the whole response frame, ERRORs included, as it
    /// came. `keyspace`: of the connection, empty for none.
    virtual Task<Result<Bytes>> send(Bytes frame, std::string keyspace, Deadline by) = 0;
    /// The same to `node` and no other, if it names one; afterwards it names the one that was asked. Otherwise it goes
    /// to a replica of `partition`, if that is not null. Both are the caller's until the answer.
    virtual Task<Result<Bytes>> send_to(std::optional<Endpoint>* node, const PartitionName* partition, Bytes frame,
                                        std::string keyspace, Deadline by) = 0;

    /// The id under which the nodes of this cluster know the text; prepared on one of them if it is not known yet. Who
    /// is told UNPREPARED names the `node` that said so: it is prepared there, and that node's id is given. `keyspace`
    /// completes unqualified names.
    virtual Task<Result<Bytes>> prepare(std::string text, std::string keyspace, std::optional<Endpoint> node,
                                        Deadline by) = 0;

    virtual cql::SchemaPtr schema() const = 0;
    /// The schema as the nodes had it at `when` or later: see Cluster::schema_as_of().
    virtual Task<Result<cql::SchemaPtr>> schema_as_of(SteadyTime when, Deadline by) = 0;
    /// Loaded, whatever schema_as_of() would say: see Cluster::schema_anew().
    virtual Task<Result<cql::SchemaPtr>> schema_anew() = 0;
    /// All tokens of the ring, sorted; one range (previous, token] each, the first wraps.
    virtual std::vector<cql::Token> ring() const = 0;
    /// Of all data centres. Empty if they are not known.
    virtual std::vector<Endpoint> all_nodes() const { return {}; }
    /// Release version of the oldest node, e.g. "4.1.9"; ScyllaDB calls itself "3.0.8" (is_scylla tells).
    virtual std::string release_version() const = 0;
    virtual bool is_scylla() const = 0;
    /// The newest version that every node speaks.
    virtual cql::ProtocolVersion protocol() const { return cql::ProtocolVersion::v4; }
    /// The racks of each data centre. Empty if they are not known.
    virtual std::map<std::string, std::set<std::string>> racks() const { return {}; }
    struct LocalReplicas {
        std::vector<Endpoint> nodes;  ///< with tablets: every node of the data centre
        std::size_t quorum = 0;
        std::vector<Endpoint> remote = {};  ///< the replicas in other data centres, by the ring
    };
    /// The nodes of the local data centre that may have this partition. Empty if they are not known.
    virtual LocalReplicas local_replicas(std::string_view /*keyspace*/, cql::Token /*token*/) const { return {}; }
    /// The same, but with tablets only the replicas, if `system.tablets` can be read. They may be seconds out of date.
    virtual Task<LocalReplicas> find_replicas(std::string keyspace, std::string /*table*/, cql::Token token) {
        co_return local_replicas(keyspace, token);
    }
    /// True if a write may have been acknowledged in another data centre. A read at LOCAL_QUORUM can miss it.
    virtual bool has_remote_writers() const { return false; }
    /// The other data centres that have a replica of this partition.
    virtual std::set<std::string> remote_datacenters(std::string_view /*keyspace*/, cql::Token /*token*/) const {
        return {};
    }
};

}  // namespace penumbra::cluster
