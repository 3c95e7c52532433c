#pragma once

#include <optional>

#include "cql/protocol/frame_edit.h"
#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

/// Turns a client's request into the frame that one cluster gets.
class RequestEncoder {
  public:
    struct Destination {
        routing::Side side = routing::Side::source;
        Role role = Role::primary;
        std::int16_t stream = 0;
        std::optional<cql::Consistency> consistency;  ///< replaces the client's
        const cluster::Topology* topology = nullptr;  ///< null until the cluster has answered
    };

    RequestEncoder(const ClientRequest& request, std::size_t max_frame_bytes)
        : request_(request), max_frame_bytes_(max_frame_bytes) {}

    /// Appends the frame to `out`. `edit` is scratch space.
    void encode(Bytes& out, const Destination& to, cql::FrameEdit& edit) const;
    /// Gives each occurrence of a named marker its own value: see RepeatedNames.
    void expand_repeated_names(cql::FrameEdit& edit) const;

  private:
    /// True if only the stream, the id, the timestamp and the consistency level of an EXECUTE change.
    bool is_plain_execute(const BackendStatement& there, const Destination& to) const;
    void replace_prepared_ids(routing::Side side, cql::FrameEdit& edit) const;

    const ClientRequest& request_;
    std::size_t max_frame_bytes_;
};

/// Appends the frame for that cluster to `out`, with the options of this shard.
void encode_request(ShardServices& shard, const ClientRequest& request, routing::Side side, Role role,
                    std::int16_t stream, Bytes& out);

}  // namespace penumbra::proxy
