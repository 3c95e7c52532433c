#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "proxy/request/client_request.h"

namespace penumbra::proxy {

/// Executes the parts of a split request.
class SubrequestRunner {
  public:
    /// The part may end within this call.
    virtual void run(ClientPtr client, SubrequestPtr part) = 0;

  protected:
    ~SubrequestRunner() = default;
};

struct SplitResponse {
    Bytes frame;
    std::optional<routing::Side> paged_by = {};  ///< the cluster whose own paging state the frame may carry
};

/// A client's request whose rows go to different clusters. Its Exchange holds the gates of all its scopes, so the
/// primaries of a write do not change. The views point into that Exchange.
struct SplitRequest {
    ShardServices& shard;
    SubrequestRunner& runner;
    ClientPtr client;
    cql::FrameView frame;
    std::span<const Piece> pieces;
    cql::ParametersView parameters;
    std::string keyspace;
    cql::BatchType batch_type;  ///< valid for a BATCH frame
    std::int64_t timestamp;
    Deadlines::Timer& deadline;
    routing::Side primary = routing::Side::source;  ///< of a read of the schema
    std::vector<OneShot<Unit>> unfinished = {};
    /// Nothing was written. The request leaves its gates and begins again, and its response is ignored.
    bool starts_over = false;

    Deadline by() const { return {deadline.at()}; }
    SubrequestPtr start(Subrequest part);
    /// Sends a frame to one cluster only.
    SubrequestPtr send(routing::Side side, Bytes request);
    /// The client's consistency levels, without values or paging.
    cql::Parameters common_parameters() const;
    /// An Invalid error. `what` continues "Penumbra cannot".
    SplitResponse refusal(std::string_view what) const;
    /// The server's own error if it cannot prepare a statement of the request, or else refusal().
    Task<SplitResponse> refuse(std::string what);
};

}  // namespace penumbra::proxy
