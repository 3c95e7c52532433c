#pragma once

#include <optional>

#include "base/bytes.h"
#include "base/result.h"
#include "cluster/identity.h"
#include "cluster/raw_reply.h"
#include "cql/protocol/frame.h"

namespace penumbra::sync {

/// The fact that the authority has accepted a change from the client that sent it. Penumbra's own user applies a
/// client's change only with this. A timeout is no acceptance, because the server may not have checked the permission.
class Acceptance {
  public:
    /// The argument is the authority's response to a request that had the client's login.
    static std::optional<Acceptance> of(const cql::FrameView& response) {
        return only_if(response.header.opcode == cql::Opcode::result);
    }
    static std::optional<Acceptance> of(const Result<Bytes>& response) { return only_if(cluster::is_result(response)); }
    /// `login` is the client's on the authority. A client without one has the connections of Penumbra's own user there,
    /// so that user adds no right.
    static std::optional<Acceptance> in_advance(const cluster::LoginPtr& login) { return only_if(login == nullptr); }

  private:
    friend class StoredAcceptance;

    Acceptance() = default;
    static std::optional<Acceptance> only_if(bool is_accepted) {
        return is_accepted ? std::optional(Acceptance()) : std::nullopt;
    }
};

}  // namespace penumbra::sync
