#pragma once

#include <optional>
#include <span>

#include "proxy/exchange/exchange.h"

namespace penumbra::proxy {

/// Turns a client's request into the frame that one cluster gets. It holds views into an Exchange, for one call.
struct RequestEncoder {
    struct Destination {
        routing::Side side = routing::Side::source;
        Role role = Role::primary;
        std::int16_t stream = 0;
        std::optional<cql::Consistency> consistency;  ///< replaces the client's
        const cluster::Topology* topology = nullptr;  ///< null until the cluster has answered
    };

    /// Appends the frame to `out`. `edit` is scratch space.
    void encode(Bytes& out, const Destination& to, cql::FrameEdit& edit) const;
    /// Gives each occurrence of a named marker its own value: see RepeatedNames.
    void expand_repeated_names(cql::FrameEdit& edit) const;

    const cql::FrameView& frame;
    const cql::RequestPrefix& prefix;
    const cql::ParametersView& parameters;
    const cql::ExecutedView& executed;   ///< valid for an EXECUTE
    const cql::BatchChildren& children;  ///< valid for a BATCH
    std::span<const Exchange::Piece> pieces;
    std::optional<std::int64_t> timestamp;  ///< assigned by the proxy
    std::size_t max_frame_bytes = 0;
    bool repeats_names = false;
    bool has_tagged_paging_state = false;

  private:
    /// True if only the stream, the id, the timestamp and the consistency level of an EXECUTE change.
    bool is_plain_execute(const BackendStatement& there, const Destination& to) const;
    void replace_prepared_ids(routing::Side side, cql::FrameEdit& edit) const;
};

}  // namespace penumbra::proxy
