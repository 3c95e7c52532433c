#include "sync/guard/guarded_session.h"

#include "cql/protocol/requests.h"

namespace penumbra::sync {

namespace {

bool is_select(std::string_view text) {
    return text.starts_with("SELECT");
}

bool is_select_frame(BytesView bytes) {
    const auto frame = cql::view_frame(bytes, cql::Direction::request);
    if (!frame || frame.value().header.opcode != cql::Opcode::query) return false;
    const auto query = cql::decode_query(frame.value());
    if (!query || !is_select(query.value().query)) return false;
    const auto& parameters = query.value().parameters;
    return !parameters.now_in_seconds ||
           (parameters.consistency == cql::Consistency::local_one && query.value().query.contains(" WHERE token("));
}

Task<Result<cql::Rows>> refuse_read() {
    co_return fail(Errc::internal, "a background read must be a SELECT that changes nothing");
}

Task<Result<cql::Rows>> ask_node(cluster::Session* session, std::optional<Endpoint> node, Bytes frame, Deadline by) {
    AWAIT_VALUE(const auto reply, session->send_to(&node, nullptr, std::move(frame), {}, by));
    CO_TRY(const auto answer, cql::view_frame(reply, cql::Direction::response));
    co_return cql::Rows::from(answer);
}

}  // namespace

Task<Result<cql::Rows>> GuardedSession::select(std::string text, std::vector<cql::Cell> values,
                                               cluster::QueryOptions options) const {
    if (!is_select(text)) return refuse_read();
    return session_->execute(std::move(text), std::move(values), std::move(options));
}

Task<Result<cql::Rows>> GuardedSession::select_frame(std::optional<Endpoint> node, Bytes frame, Deadline by) const {
    if (!is_select_frame(frame)) return refuse_read();
    return ask_node(session_, node, std::move(frame), by);
}

}  // namespace penumbra::sync
