#include "cluster/raw_reply.h"

#include "cql/protocol/requests.h"
#include "cql/protocol/response_peeks.h"
#include "cql/protocol/responses.h"
#include "cql/protocol/write_error.h"

namespace penumbra::cluster {

bool is_result(const Bytes& reply) {
    return reply.size() > cql::kOpcodeAt && reply[cql::kOpcodeAt] == static_cast<Byte>(cql::Opcode::result);
}

bool is_result(const Result<Bytes>& reply) {
    return reply && is_result(reply.value());
}

bool is_surely_refused(const Result<Bytes>& reply) {
    if (!reply)
        return reply.error().code == Errc::unavailable || reply.error().code == Errc::overloaded ||
               reply.error().code == Errc::shutting_down;
    const auto frame = cql::view_frame(reply.value(), cql::Direction::response);
    if (!frame) return false;
    const auto code = cql::peek_error_code(frame.value());
    // Of schema changes and TRUNCATE both kinds of server mean the same.
    return code && cql::meaning_of(code.value(), cql::WriteKind::definition, cql::ServerKind::cassandra).fate ==
                       cql::WriteError::Fate::refused;
}

std::string error_text(const Result<Bytes>& reply) {
    if (!reply) return reply.error().what;
    const auto frame = cql::view_frame(reply.value(), cql::Direction::response);
    if (!frame) return frame.error().what;
    const auto error = cql::decode_error(frame.value());
    return error ? std::string(error.value().message) : error.error().what;
}

Bytes text_request(cql::ProtocolVersion version, std::string_view text, Traced traced) {
    cql::RequestHead head;
    head.version = version;
    if (traced == Traced::yes) head.flags |= cql::header_flag::kTracing;
    cql::Parameters parameters;
    parameters.consistency = cql::Consistency::quorum;
    Bytes frame;
    cql::encode_query(frame, head, text, parameters);
    return frame;
}

}  // namespace penumbra::cluster
