#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "cluster/raw_reply.h"
#include "cql/protocol/frame.h"
#include "proxy/client/client_connection.h"
#include "routing/phase.h"
#include "runtime/task.h"

namespace penumbra::proxy {

// For the coroutines that run a statement on one cluster after the other.

/// Sends the frame to the primary as the client itself, with its login. `keyspace`: what completes the statement's
/// names, empty if nothing; the request's or the prepared statement's, since the connection's own may be another by the
/// time that this is called. The answer as it came, ERRORs included.
Task<Result<Bytes>> ask_primary(ClientPtr client, routing::Side primary, std::string keyspace, Bytes frame,
                                Deadline by);

// What that or cluster::Session::send() gave:

/// The client's answer: the frame as it came, or an error that says what went wrong here.
void reply_outcome(ClientConnection& client, std::int16_t stream, const Result<Bytes>& reply,
                   std::optional<routing::Side> side);

/// What a client hears whose write one cluster took and the journal's disk did not, in its time.
std::string late_journal_text(routing::Side owed_to);

Bytes error_frame(cql::ProtocolVersion version, cql::ErrorCode code, std::string_view message,
                  cql::ErrorDetail detail = {});

/// Whether the response says that a condition did not hold.
bool changed_nothing(const cql::FrameView& frame);

/// Nothing unless the reply is an ERROR frame.
std::optional<cql::ErrorCode> refusal_code(const Result<Bytes>& reply);

}  // namespace penumbra::proxy
