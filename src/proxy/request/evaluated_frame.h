#pragma once

#include <optional>
#include <vector>

#include "proxy/request/client_request.h"
#include "proxy/shard/timestamps.h"

namespace penumbra::proxy {

/// A request's frame with values in place of now(), uuid() and the like, so that both clusters store the same.
class EvaluatedFrame {
  public:
    /// Nothing if the request stays as it is. Draws one timestamp if a statement has such functions.
    static std::optional<EvaluatedFrame> of(const ClientRequest& request, Statements& statements,
                                            Timestamps& timestamps, std::uint64_t uuid_node);

    std::size_t size() const { return frame_.size(); }
    /// Replaces the frame of the request and decodes it. The caller plans the request again.
    std::optional<DecodeFailure> move_into(ClientRequest& request, Statements& statements);

  private:
    Bytes frame_;
    std::vector<PreparedPtr> asked_;  ///< these two are by piece: see Piece
    std::vector<bool> evaluated_;
};

}  // namespace penumbra::proxy
