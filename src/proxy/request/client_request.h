#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <boost/container/small_vector.hpp>

#include "cql/protocol/frame.h"
#include "cql/protocol/requests.h"
#include "proxy/client/client_connection.h"
#include "proxy/plan/plan.h"
#include "proxy/plan/prepared.h"
#include "proxy/plan/text_cache.h"
#include "proxy/request/subrequest.h"
#include "proxy/shard/deadlines.h"
#include "sync/locks/place.h"
#include "sync/locks/watched_rows.h"

namespace penumbra::proxy {

/// One statement of a request: all of it, or a child of a BATCH.
struct Piece {
    PlanPtr plan;
    cql::ValuesView values;  ///< views of the request's frame
    PreparedPtr prepared;    ///< null for text
    PreparedPtr asked;       ///< the statement that the client named, if `prepared` replaces it
    bool evaluated = false;  ///< the proxy generated `text`, so it is not worth caching
    std::string_view text;   ///< in the request's frame; empty for a prepared statement

    const PreparedText& named_by_client() const { return *(asked ? asked : prepared)->text; }
    std::string_view cql() const { return prepared ? std::string_view(prepared->text->text()) : text; }
    /// The result points into the text of the piece.
    cql::Statement parse() const;
};

/// Why a frame cannot be executed.
struct DecodeFailure {
    std::string message;                       ///< of a malformed frame
    std::optional<BytesView> unknown_id = {};  ///< of a statement that this proxy has not prepared
};

/// A client's QUERY, EXECUTE, BATCH or PREPARE, decoded and planned. It sends nothing and waits for nothing.
/// It is reused with its buffers: assign(), decode() and plan() fill it, and reset() ends the request.
struct ClientRequest {
    /// The sum of the plans of all pieces. plan() replaces it.
    struct Traits {
        Plan::Kind kind = Plan::Kind::read;
        Mirroring mirroring = Mirroring::exact;
        bool needs_keyspace = false;
        bool has_unparsed_piece = false;
        bool repeats_names = false;       ///< a statement names a marker twice
        bool binds_json = false;          ///< a statement has JSON that may hold a timestamp or a static column
        bool has_json_condition = false;  ///< a statement is an INSERT JSON with a condition
        bool has_observations = false;
        bool inserts_key_only = false;    ///< see PlanPart::key_only
        bool removes_cells = false;       ///< see PlanPart::cell_removal
        bool deletes_atomically = false;  ///< it deletes a row and may change others, as a range or in a batch
        bool needs_screening = false;
    };
    /// The decisions about this request. reset() replaces them.
    struct Flags {
        bool is_mirrored = false;     ///< it is a write in a shadowed phase, and has been dispatched
        bool needs_lease = false;     ///< only the leader of the fleet may serve it
        bool outlives_lease = false;  ///< its follow-up lets it end under the next leader
        bool is_shared = false;       ///< a follower serves it under its Share
        bool needs_leader = false;    ///< a follower has to forward it, whatever its Share allows
        bool is_drawn = false;        ///< see kDrawnRead
        bool was_shadowed = false;    ///< see kWasShadowed
        bool meets_repair = false;    ///< it has passed an expired hold of its partition
        bool is_ordered = false;      ///< earliest_start() has seen the writes that succeeded before it
        bool is_backdated = false;    ///< see is_backdated(); set for a mirrored write
    };

    explicit ClientRequest(Deadlines::Listener* listener = nullptr) : deadline(listener) {}

    /// Copies the frame.
    void assign(const cql::FrameView& received);
    /// Fills `pieces` and the views of the frame.
    std::optional<DecodeFailure> decode(Statements& statements);
    /// Gives each piece its plan under `router`, and sets `traits`.
    void plan(const routing::RouterPtr& router, TextCache& texts);
    /// Sets `token`.
    void find_token(Bytes& scratch);
    /// Leaves `client` and `subrequest` to the caller, which notifies them.
    void reset();

    bool is_prepare() const { return opcode == cql::Opcode::prepare; }
    bool is_read() const { return traits.kind == Plan::Kind::read; }
    bool is_write() const { return traits.kind == Plan::Kind::write; }
    bool is_conditional() const { return any_plan(&Plan::is_conditional); }
    bool is_counter() const { return any_plan(&Plan::is_counter); }
    bool any_plan(bool Plan::* flag) const;
    /// False if no statement has a known table.
    bool touches_rows() const;
    bool is_of_one_partition() const;
    /// A serial read completes an open Paxos round, so it may write.
    bool may_write() const { return !is_read() || cql::is_serial(parameters.consistency); }
    /// Whether it may read or write one of these rows, as far as the request tells.
    bool may_touch(const sync::Place& place, Bytes& scratch) const;
    /// Marks those of the rows, and returns whether there are any.
    bool touch(const sync::WatchedRows& rows, Bytes& scratch) const;
    /// Valid until a write goes to the journal, which may set a later deadline.
    SteadyTime arrived_at(Nanos request_timeout) const { return deadline.at() - request_timeout; }
    bool has_cursor() const { return parameters.paging_state && !parameters.paging_state->bytes().empty(); }
    /// Whether it is a part of a logged batch that the replay completes on both clusters.
    bool is_committed() const { return subrequest && subrequest->committed; }
    /// The keyspace that a backend connection must be in. Empty if any will do.
    std::string_view required_keyspace() const {
        return traits.needs_keyspace ? std::string_view(keyspace) : std::string_view();
    }
    /// The client's timestamp, or else the proxy's, or else zero.
    std::int64_t write_timestamp() const { return parameters.timestamp.value_or(timestamp.value_or(0)); }

    ClientPtr client;
    SubrequestPtr subrequest;  ///< null for a request of the client
    std::uint64_t serial = 0;  ///< grows with each reset(), so that a stale reference can be recognized
    Deadlines::Timer deadline;
    std::int16_t stream = 0;
    cql::ProtocolVersion version = cql::ProtocolVersion::v4;
    cql::Opcode opcode = cql::Opcode::query;
    routing::Phase phase = routing::Phase::source_only;
    Traits traits;
    Flags flags;
    boost::container::small_vector<Piece, 1> pieces;
    Bytes frame;
    cql::FrameView view;         ///< of `frame`
    cql::ExecutedView executed;  ///< valid for an EXECUTE
    cql::ParametersView parameters;
    cql::RequestPrefix prefix;
    std::optional<std::int64_t> timestamp;   ///< assigned by the proxy
    std::optional<cql::Token> token;         ///< of the partition of the first statement
    std::optional<routing::Side> page_side;  ///< the cluster that the tag of the paging state names
    Scopes scopes;
    std::string keyspace;  ///< the connection's, or the request's own

    // An EXECUTE touches nothing from here on. Exchange ends its prefetch at `query`.
    std::string_view query;  ///< valid for a QUERY or PREPARE
    cql::BatchType batch_type = cql::BatchType::logged;
    cql::BatchChildren children;  ///< valid for a BATCH
};

/// Empties a buffer for the next request. A large one is freed.
inline void recycle(Bytes& buffer) {
    constexpr std::size_t kKeptCapacity = 64 * 1024;
    if (buffer.capacity() > kKeptCapacity) {
        Bytes().swap(buffer);
    } else {
        buffer.clear();
    }
}

}  // namespace penumbra::proxy
