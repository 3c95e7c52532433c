#include "sync/pending/owed_frame.h"

#include "cql/protocol/frame_edit.h"
#include "cql/protocol/responses.h"
#include "cql/protocol/write_error.h"

namespace penumbra::sync {

namespace {

Result<BytesView> translated(const OwedStatement& statement, const std::vector<Bytes>& ids, BytesView ours) {
    for (std::size_t i = 0; i < statement.prepared.size() && i < ids.size(); ++i) {
        if (equal(statement.prepared[i].id, ours)) return BytesView(ids[i]);
    }
    return fail(Errc::malformed,
                "a pending write uses the prepared id " + to_hex(ours) + ", whose text was not stored");
}

Result<cql::ParametersView> parameters_of(const cql::FrameView& frame) {
    switch (frame.header.opcode) {
        case cql::Opcode::query: {
            TRY(const auto query, cql::decode_query(frame));
            return query.parameters;
        }
        case cql::Opcode::execute: {
            TRY(const auto execute, cql::decode_execute(frame));
            return execute.parameters;
        }
        default: {
            TRY(const auto batch, cql::decode_batch(frame));
            return batch.parameters;
        }
    }
}

}  // namespace

Result<Bytes> translate_frame(const OwedStatement& statement, const std::vector<Bytes>& ids) {
    TRY(const auto frame, cql::view_frame(statement.frame, cql::Direction::request));
    cql::FrameEdit edit(frame);
    switch (frame.header.opcode) {
        case cql::Opcode::execute: {
            TRY(const auto execute, cql::decode_execute(frame));
            TRY(const auto id, translated(statement, ids, execute.id));
            edit.replace_id(execute, id);
            break;
        }
        case cql::Opcode::batch: {
            TRY(const auto batch, cql::decode_batch(frame));
            for (const auto child : batch.children) {
                if (!child.prepared) continue;
                TRY(const auto id, translated(statement, ids, child.id));
                edit.replace_id(child, id);
            }
            break;
        }
        default:
            break;  // a QUERY carries its text
    }
    Bytes out;
    edit.append_to(out);
    return out;
}

bool is_scattered(const OwedStatement& statement) {
    if (statement.for_both) return true;
    const auto frame = cql::view_frame(statement.frame, cql::Direction::request);
    if (!frame) return false;
    const auto parameters = parameters_of(frame.value());
    return parameters && !cql::is_majority(parameters.value().consistency);
}

std::optional<Bytes> for_fewer_replicas(BytesView request) {
    const auto frame = cql::view_frame(request, cql::Direction::request);
    if (!frame) return std::nullopt;
    const auto parameters = parameters_of(frame.value());
    if (!parameters) return std::nullopt;
    const auto level = parameters.value().consistency;
    if (level != cql::Consistency::two && level != cql::Consistency::three) return std::nullopt;
    cql::FrameEdit edit(frame.value());
    edit.replace_consistency(parameters.value(), cql::Consistency::all);
    Bytes out;
    edit.append_to(out);
    return out;
}

Status answer_of(BytesView reply) {
    TRY(const auto frame, cql::view_frame(reply, cql::Direction::response));
    if (frame.header.opcode != cql::Opcode::error) return ok();
    TRY(const auto error, cql::decode_error(frame));
    return fail(cql::to_error(error));
}

}  // namespace penumbra::sync
