#include "proxy/request/evaluated_frame.h"

#include <algorithm>

#include "base/assert.h"
#include "cql/protocol/frame_edit.h"

namespace penumbra::proxy {

namespace {

/// The prepared statement with markers in place of the calls. Null if the client's own has to be executed.
PreparedPtr stand_in(const Piece& piece, Statements& statements) {
    if (!piece.plan->volatiles || !piece.prepared || piece.prepared->keeps_its_words) return {};
    if (!piece.plan->volatiles->can_add_to(piece.values)) return {};
    return statements.add(piece.plan->volatiles->prepared(*piece.prepared->text));
}

}  // namespace

std::optional<EvaluatedFrame> EvaluatedFrame::of(const ClientRequest& request, Statements& statements,
                                                 Timestamps& timestamps, std::uint64_t uuid_node) {
    const auto& pieces = request.pieces;
    if (std::ranges::none_of(pieces, [](const Piece& piece) { return piece.plan->volatiles != nullptr; }))
        return std::nullopt;
    VolatileValues values(timestamps.next(), uuid_node);
    cql::FrameEdit edit(request.view);
    std::vector<Bytes> bytes;
    EvaluatedFrame made;
    made.asked_.resize(pieces.size());
    made.evaluated_.resize(pieces.size());
    bool changed = false;
    std::size_t next = 0;
    // Handles the next piece. The holders are the parts of the frame with its statement and with its values.
    const auto evaluate = [&](const auto& holder, const auto& values_holder) {
        const auto at = next++;
        const auto& piece = pieces[at];
        if (!piece.plan->volatiles) return;
        if (!piece.prepared) {
            if constexpr (requires { edit.replace_query(holder, std::string_view()); }) {
                edit.replace_query(holder, piece.plan->volatiles->with_literals(piece.text, values));
                made.evaluated_[at] = changed = true;
            }
        } else if (const auto instead = stand_in(piece, statements)) {
            if constexpr (requires { edit.replace_id(holder, BytesView()); }) {
                edit.replace_id(holder, instead->text->id);
                edit.add_values(values_holder, piece.plan->volatiles->extra_values(values, bytes));
                made.asked_[at] = piece.prepared;
                changed = true;
            }
        }
    };
    if (request.opcode == cql::Opcode::query) {
        evaluate(cql::decode_query(request.view).value(), request.parameters);
    } else if (request.opcode == cql::Opcode::execute) {
        evaluate(request.executed, request.parameters);
    } else {
        for (const auto& child : request.children) evaluate(child, child);
    }
    if (!changed || edit.size() > cql::kHeaderSize + cql::kMaxBodyLength) return std::nullopt;
    edit.append_to(made.frame_);
    return made;
}

std::optional<DecodeFailure> EvaluatedFrame::move_into(ClientRequest& request, Statements& statements) {
    request.frame = std::move(frame_);
    request.view = cql::view_frame(request.frame, cql::Direction::request).value();
    request.pieces.clear();
    if (auto failure = request.decode(statements)) return failure;
    ASSERT(asked_.size() == request.pieces.size());
    for (std::size_t i = 0; i < asked_.size(); ++i) {
        request.pieces[i].asked = asked_[i];
        request.pieces[i].evaluated = evaluated_[i];
    }
    return std::nullopt;
}

}  // namespace penumbra::proxy
