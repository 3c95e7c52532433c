#pragma once

#include <optional>

#include "cql/protocol/md5.h"
#include "cql/protocol/responses.h"
#include "sim/cluster/state/coordinator.h"

/// Appends responses to a buffer, each as one plain frame.
namespace penumbra::sim {

/// What the client says that it knows about the columns of a result.
struct KnownColumns {
    bool skip_metadata = false;
    std::optional<BytesView> metadata_id = {};  ///< of EXECUTE in v5
};

void write_answer(Bytes& out, const cql::ResponseHead& head, const Answer& answer, const KnownColumns& known);
/// An error without a CQL code becomes a server error.
void write_error(Bytes& out, const cql::ResponseHead& head, const Error& error, const cql::ErrorDetail& detail = {});
void write_prepared(Bytes& out, const cql::ResponseHead& head, const cql::Md5& id, const Plan& plan);
void write_event(Bytes& out, cql::ProtocolVersion version, const Event& event, const ClusterOptions& cluster);

}  // namespace penumbra::sim
