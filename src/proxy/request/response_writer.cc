#include "proxy/request/response_writer.h"

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"
#include "cql/protocol/response_peeks.h"
#include "fleet/rules.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/paging.h"

namespace penumbra::proxy {

using cluster::Applied;

namespace {

/// Whether fields follow the message of this error. A driver cannot decode such an error without them.
bool has_detail(cql::ErrorCode code) {
    switch (code) {
        case cql::ErrorCode::unavailable:
        case cql::ErrorCode::write_timeout:
        case cql::ErrorCode::read_timeout:
        case cql::ErrorCode::read_failure:
        case cql::ErrorCode::function_failure:
        case cql::ErrorCode::write_failure:
        case cql::ErrorCode::cas_write_unknown:
        case cql::ErrorCode::already_exists:
        case cql::ErrorCode::unprepared:
            return true;
        default:
            return false;
    }
}

/// The name of the write in a server's errors.
std::string_view write_type_of(const ClientRequest& request) {
    if (request.is_counter()) return "COUNTER";
    if (request.opcode != cql::Opcode::batch) return "SIMPLE";
    return request.batch_type == cql::BatchType::logged ? "BATCH" : "UNLOGGED_BATCH";
}

cql::FrameView view_response(const Bytes& response) {
    const auto frame = cql::view_frame(response, cql::Direction::response);
    ASSERT(frame.has_value());
    return frame.value();
}

}  // namespace

ClientError client_error(const ClientRequest& request, const Error& error, Applied applied) {
    if (error.code == Errc::server) {
        const auto code = static_cast<cql::ErrorCode>(error.detail);
        return {has_detail(code) ? cql::ErrorCode::server_error : code};
    }
    if (error.code == Errc::overloaded && (applied == Applied::no || request.is_read()))
        return {cql::ErrorCode::overloaded};
    const auto level = request.parameters.consistency;
    const auto serial = request.parameters.serial_consistency.value_or(cql::Consistency::serial);
    if (applied == Applied::no)
        return {cql::ErrorCode::unavailable, cql::Unavailable{request.is_conditional() ? serial : level, 1, 0}};
    if (request.is_read()) return {cql::ErrorCode::read_timeout, cql::ReadTimeout{level, 0, 1, 0}};
    if (!request.is_conditional())
        return {cql::ErrorCode::write_timeout, cql::WriteTimeout{level, 0, 1, write_type_of(request), std::nullopt}};
    // The result of the condition is unknown. "CAS" makes drivers report that instead of retrying.
    const auto contentions =
        request.version == cql::ProtocolVersion::v5 ? std::optional<std::uint16_t>(0) : std::nullopt;
    return {cql::ErrorCode::write_timeout, cql::WriteTimeout{serial, 0, 1, "CAS", contentions}};
}

void ResponseWriter::answer(const cql::FrameView& frame) {
    if (is_answered_) return;
    if (request_.flags.needs_lease && fail_without_lease()) [[unlikely]]
        return;
    if (shard_.fleet() && is_too_old()) [[unlikely]]
        return answer_failure(Error(Errc::timeout, "this proxy was paused during the write"), Applied::unknown);
    mark_answered();
    if (frame.header.opcode == cql::Opcode::error && !request_.subrequest) count_error(frame);
    const auto& pieces = request_.pieces;
    if (cql::is_unprepared(frame)) {
        // The node keeps forgetting the statement. The client knows it only by the proxy's id.
        for (const auto& piece : pieces) {
            if (piece.prepared) return send_unprepared(piece.named_by_client().id);
        }
    }
    if (request_.version == cql::ProtocolVersion::v5 && request_.opcode == cql::Opcode::execute &&
        send_with_new_columns(frame))
        return;
    if (request_.is_read() && pieces.size() == 1 && pieces.front().plan->tells_names) [[unlikely]] {
        const auto names = shard_.shown_names(primary_.side());
        const auto renamed = names && names->differ() ? names->for_client(frame) : std::nullopt;
        if (renamed) return send(view_response(*renamed));
    }
    send(frame);
}

void ResponseWriter::answer_prepare(const cql::FrameView& frame) {
    if (frame.header.opcode != cql::Opcode::result) return answer(frame);
    if (const auto kind = cql::peek_result_kind(frame); !kind || kind.value() != cql::ResultKind::prepared)
        return answer(frame);
    const auto decoded = cql::decode_prepared(frame);
    if (!decoded) return answer(frame);
    const auto& result = decoded.value();
    const auto columns = digest_of(result.result_metadata);
    const auto prepared = register_statement(result);
    const auto& text = prepared->text;
    auto& there = prepared->on_side(primary_.side());
    // A statement with repeated names is executed with another text, which the cluster has not prepared yet.
    if (!text->repeated_names) there.id.assign(result.id.begin(), result.id.end());
    there.columns = columns;
    auto& edit = shard_.edit();
    edit.reset(frame);
    edit.replace_id(result, text->id);
    if (const auto& id = result.result_metadata_id) {
        if (!text->repeated_names) there.result_metadata_id.assign(id->begin(), id->end());
        edit.replace_result_metadata_id(result, columns);
    }
    Bytes translated;
    edit.append_to(translated);
    answer(view_response(translated));
}

void ResponseWriter::answer_kept() {
    answer(view_response(kept_));
}

void ResponseWriter::answer_failure(const Error& error, Applied applied) {
    if (is_answered_) return;
    mark_answered();
    if (!request_.subrequest) ++shard_.counters().errors;
    const auto& stale = primary_.stale_statement();
    if (!stale) gates_.count_failure();
    if (stale && error.code == Errc::server && static_cast<cql::ErrorCode>(error.detail) == cql::ErrorCode::unprepared)
        return send_unprepared(stale->text->id);
    auto told = client_error(request_, error, applied);
    send_error(told.code, error.what, std::move(told.detail));
}

void ResponseWriter::answer_split(const Bytes& response, std::optional<routing::Side> paged_by) {
    if (request_.flags.needs_lease) fail_without_lease();
    if (is_answered_) return;
    const auto frame = view_response(response);
    mark_answered();
    if (frame.header.opcode == cql::Opcode::error) ++shard_.counters().errors;
    request_.client->reply(request_.stream, frame, paged_by);
}

void ResponseWriter::refuse(cql::ErrorCode code, std::string_view why) {
    send_error(code, why);
    mark_answered();
}

void ResponseWriter::refuse(const DecodeFailure& failure) {
    if (failure.unknown_id) {
        send_unprepared(*failure.unknown_id);
    } else {
        send_error(cql::ErrorCode::protocol_error, failure.message);
    }
    is_answered_ = true;  // the request has no operation and no phase to be counted under
}

void ResponseWriter::redirect(std::string_view why) {
    ++shard_.counters().errors;
    mark_answered();
    // Drivers pass OVERLOADED on to the application.
    request_.client->reply_error(request_.stream, cql::ErrorCode::is_bootstrapping,
                                 fmt::format("{}; the request was not executed", why));
}

void ResponseWriter::relay(const cql::FrameView& frame) {
    mark_answered();
    shard_.stats().served.forwarded();
    ++shard_.counters().relayed;
    if (frame.header.opcode == cql::Opcode::error) {
        ++shard_.counters().relayed_errors;
        ++shard_.counters().errors;
    } else if (request_.is_prepare()) {
        if (const auto result = cql::decode_prepared(frame)) register_statement(result.value());
    }
    request_.client->reply(request_.stream, frame, std::nullopt);
}

void ResponseWriter::ask_to_prepare(const PreparedText& statement) {
    mark_answered();
    send_unprepared(statement.id);
}

void ResponseWriter::mark_answered() {
    is_answered_ = true;
    if (request_.subrequest) [[unlikely]]
        return;
    auto operation = Operation::other;
    if (request_.is_read() && !request_.is_prepare()) operation = Operation::read;
    if (request_.is_write()) operation = Operation::write;
    const auto took = age();
    shard_.stats().served.answered(operation, request_.phase, took);
    gates_.count_answer(took);
}

Nanos ResponseWriter::age() const {
    // Both times are those of turns of the loop, so this reads no clock.
    return Shard::here().now() - (request_.deadline.at() - shard_.options().request_timeout);
}

bool ResponseWriter::fail_without_lease() {
    if (shard_.fleet()->standing->leads() || request_.flags.outlives_lease) return false;
    answer_failure(Error(Errc::timeout, "the fleet may have a new leader"), Applied::unknown);
    return true;
}

bool ResponseWriter::is_too_old() const {
    return request_.is_write() && age() >= fleet::kRequestLife && !INJECT("fleet.request_is_young");
}

void ResponseWriter::count_error(const cql::FrameView& frame) const {
    ++shard_.counters().errors;
    const auto code = cql::peek_error_code(frame);
    if (!code || code.value() < cql::ErrorCode::syntax_error) {
        gates_.count_failure();
    } else if (code.value() <= cql::ErrorCode::invalid) {
        gates_.count_refusal();
    }
}

bool ResponseWriter::send_with_new_columns(const cql::FrameView& frame) {
    if ((cql::peek_rows_flags(frame) & cql::metadata_flag::kChanged) == 0) return false;
    const auto rows = cql::decode_rows(frame);
    if (!rows || !rows.value().metadata.new_metadata_id) return false;
    auto& there = request_.pieces.front().prepared->on_side(primary_.side());
    const auto& id = *rows.value().metadata.new_metadata_id;
    there.columns = digest_of(rows.value().metadata);
    there.result_metadata_id.assign(id.begin(), id.end());
    // The other cluster does not know this cluster's id. The digest is the same for both.
    auto& edit = shard_.edit();
    edit.reset(frame);
    edit.replace_new_metadata_id(rows.value().metadata, there.columns);
    Bytes translated;
    edit.append_to(translated);
    send(view_response(translated));
    return true;
}

PreparedPtr ResponseWriter::register_statement(const cql::PreparedResult& result) {
    const auto text = std::make_shared<const PreparedText>(std::string(request_.query), request_.keyspace,
                                                           digest_of(result.result_metadata));
    shard_.context().prepared->add(text);
    return shard_.statements().add(text);
}

void ResponseWriter::send(const cql::FrameView& frame) {
    if (request_.subrequest) [[unlikely]]
        return send_to_split(copy_of(frame.whole));
    const auto side = primary_.side();
    request_.client->reply(request_.stream, frame,
                           side == issuer_of_untagged(request_.phase) ? std::nullopt : std::optional(side));
}

void ResponseWriter::send_error(cql::ErrorCode code, std::string_view message, cql::ErrorDetail detail) {
    if (request_.subrequest) return send_to_split(error_frame(request_.version, code, message, std::move(detail)));
    request_.client->reply_error(request_.stream, code, message, std::move(detail));
}

void ResponseWriter::send_unprepared(BytesView id) {
    if (request_.subrequest)
        return send_error(cql::ErrorCode::unprepared, "the statement must be prepared again", cql::Unprepared{id});
    request_.client->reply_unprepared(request_.stream, id);
}

void ResponseWriter::send_to_split(Bytes frame) {
    request_.subrequest->primary = primary_.result();
    request_.subrequest->response.set(std::move(frame));
}

}  // namespace penumbra::proxy
