#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cql/protocol/compression.h"
#include "cql/protocol/requests.h"
#include "sim/cluster/server/prepared_statements.h"
#include "sim/cluster/server/responses.h"

namespace penumbra::sim {

/// The protocol state of one client connection. It turns each request frame into a response frame, without a socket.
class Session {
  public:
    struct Response {
        Bytes frame;
        Nanos delay{};
    };
    /// What STARTUP has agreed on.
    struct Agreement {
        cql::ProtocolVersion version;
        cql::Compression compression;
    };

    Session(ClusterState& cluster, std::size_t node, PreparedStatements& prepared, const Endpoint& client);

    Response answer(const cql::FrameView& frame);
    const std::optional<Agreement>& agreement() const { return agreement_; }
    bool wants(const Event& event) const;

  private:
    Status dispatch(const cql::FrameView& frame);
    Status startup(const cql::FrameView& frame);
    Status log_in(const cql::FrameView& frame);
    Status register_events(const cql::FrameView& frame);
    Status query(const cql::FrameView& frame);
    Status prepare(const cql::FrameView& frame);
    Status execute(const cql::FrameView& frame);
    Status batch(const cql::FrameView& frame);

    Result<PlanPtr> plan(std::string_view text, std::optional<std::string_view> keyspace);
    Result<PlanPtr> find_prepared(BytesView id);
    Result<Request> request_of(const cql::ParametersView& parameters) const;
    Status run(const PlanPtr& plan, const cql::ParametersView& parameters, std::optional<BytesView> metadata_id);
    Status respond(Reply reply, const KnownColumns& known);

    ClusterState& cluster_;
    std::size_t node_;
    PreparedStatements& prepared_;
    Endpoint client_;
    std::optional<Agreement> agreement_;
    std::string user_;  ///< empty before a login
    std::string keyspace_;
    bool wants_schema_ = false;
    bool wants_status_ = false;
    bool wants_topology_ = false;

    /// The state of the request that answer() is working on.
    struct Exchange {
        cql::ResponseHead head = {};
        Response response = {};
        std::string text = {};  ///< for the report of an unsupported statement
        PlanPtr plan = {};      ///< keeps what `detail` points into
        cql::ErrorDetail detail = {};
    };
    Exchange current_;
};

}  // namespace penumbra::sim
