#include "proxy/request/client_request.h"

#include <algorithm>

#include "cql/language/parser.h"
#include "proxy/client/paging.h"

namespace penumbra::proxy {

cql::Statement Piece::parse() const {
    return prepared ? *prepared->text->statement : cql::parse(text);
}

void ClientRequest::assign(const cql::FrameView& received) {
    stream = received.header.stream;
    version = received.version();
    opcode = received.header.opcode;
    frame.assign(received.whole.begin(), received.whole.end());
    view = {received.header, frame};
}

std::optional<DecodeFailure> ClientRequest::decode(Statements& statements) {
    const auto add_text = [this](std::string_view text, const cql::ValuesView& values) {
        auto& piece = pieces.emplace_back();
        piece.values = values;
        piece.text = text;
    };
    // An unknown id was prepared before a restart, or has been evicted.
    const auto add_prepared = [&](BytesView id, const cql::ValuesView& values) {
        const auto& prepared = statements.find(id);
        if (!prepared) return false;
        auto& piece = pieces.emplace_back();
        piece.values = values;
        piece.prepared = prepared;
        return true;
    };
    if (opcode == cql::Opcode::query) {
        const auto decoded = cql::decode_query(view);
        if (!decoded) return DecodeFailure{decoded.error().what};
        prefix = decoded.value().prefix;
        parameters = decoded.value().parameters;
        query = decoded.value().query;
        add_text(query, parameters.values);
    } else if (opcode == cql::Opcode::prepare) {
        const auto decoded = cql::decode_prepare(view);
        if (!decoded) return DecodeFailure{decoded.error().what};
        parameters = {};
        prefix = decoded.value().prefix;
        query = decoded.value().query;
        if (decoded.value().keyspace) keyspace = *decoded.value().keyspace;
        add_text(query, {});
    } else if (opcode == cql::Opcode::execute) {
        if (const auto decoded = cql::decode_execute(view, prefix, executed, parameters); !decoded)
            return DecodeFailure{decoded.error().what};
        if (!add_prepared(executed.id, parameters.values)) return DecodeFailure{{}, executed.id};
    } else {
        const auto decoded = cql::decode_batch(view);
        if (!decoded) return DecodeFailure{decoded.error().what};
        prefix = decoded.value().prefix;
        parameters = decoded.value().parameters;
        batch_type = decoded.value().type;
        children = decoded.value().children;
        for (const auto& child : children) {
            if (!child.prepared) {
                add_text(child.query, child.values);
            } else if (!add_prepared(child.id, child.values)) {
                return DecodeFailure{{}, child.id};
            }
        }
    }
    if (parameters.keyspace) keyspace = *parameters.keyspace;
    if (parameters.paging_state && parameters.paging_state->has_value()) {
        if (const auto tagged = untag_paging_state(parameters.paging_state->bytes())) page_side = tagged->side;
    }
    return std::nullopt;
}

void ClientRequest::plan(const routing::RouterPtr& router, TextCache& texts) {
    traits = {};
    for (auto& piece : pieces) {
        if (piece.prepared) {
            piece.plan = Statements::plan_of(*piece.prepared, router);
            // Cassandra logs an error if an unqualified statement runs outside the keyspace of its PREPARE.
            traits.needs_keyspace |= piece.plan->needs_keyspace && piece.prepared->text->keyspace == keyspace;
        } else {
            if (!piece.plan || piece.plan->router != router) {
                piece.plan = piece.evaluated ? make_plan(cql::parse(piece.text), keyspace, router)
                                             : texts.plan(piece.text, keyspace, router);
            }
            traits.needs_keyspace |= piece.plan->needs_keyspace;
        }
        const auto& one = *piece.plan;
        traits.repeats_names |= one.repeated_names != nullptr;
        traits.binds_json |= !one.json.empty() || one.has_json_statics;
        traits.inserts_key_only |= one.inserts_key_only;
        traits.removes_cells |= one.removes_cells;
        traits.has_observations |=
            !one.observations.empty() || !one.observations_of_null.empty() || !one.observations_of_ttl.empty();
        traits.needs_screening |= one.needs_screening;
        traits.has_json_condition |= one.has_json_condition;
        traits.has_unparsed_piece |= one.not_understood;
        if (one.deletes_rows)
            traits.deletes_atomically |= one.deletes_range || one.parts.size() > 1 || pieces.size() > 1;
        traits.mirroring = std::max(traits.mirroring, one.mirroring);
        // A batch that also writes to a system table is still a write: its other rows belong on both clusters.
        if (one.kind == Plan::Kind::write) traits.kind = Plan::Kind::write;
        if (one.kind == Plan::Kind::primary_only && is_read()) traits.kind = Plan::Kind::primary_only;
    }
    if (opcode == cql::Opcode::batch && is_read()) traits.kind = Plan::Kind::write;
    if (is_prepare()) traits.kind = Plan::Kind::read;
}

void ClientRequest::find_token(Bytes& scratch) {
    token.reset();
    // A batch may be empty. Any node answers it then.
    if (pieces.empty() || pieces.front().plan->parts.empty()) return;
    token = token_of(pieces.front().plan->parts.front(), pieces.front().values, scratch);
}

void ClientRequest::reset() {
    recycle(frame);
    pieces.clear();
    timestamp.reset();
    token.reset();
    page_side.reset();
    deadline.cancel();
    flags = {};
    ++serial;
}

bool ClientRequest::any_plan(bool Plan::* flag) const {
    return std::ranges::any_of(pieces, [flag](const Piece& piece) { return (*piece.plan).*flag; });
}

bool ClientRequest::touches_rows() const {
    return std::ranges::any_of(pieces, [](const Piece& piece) { return !piece.plan->parts.empty(); });
}

bool ClientRequest::is_of_one_partition() const {
    const PlanPart* first = nullptr;
    Bytes key, other;
    for (const auto& piece : pieces) {
        for (const auto& part : piece.plan->parts) {
            other.clear();
            if (!append_partition_key(part, piece.values, other)) return false;
            if (first == nullptr) {
                first = &part;
                key.swap(other);
            } else if (part.keyspace != first->keyspace || part.table != first->table || key != other) {
                return false;
            }
        }
    }
    return true;
}

bool ClientRequest::may_touch(const sync::Place& place, Bytes& scratch) const {
    for (const auto& piece : pieces) {
        if (piece.plan->parts.empty()) return true;  // its tables are unknown
        for (const auto& part : piece.plan->parts) {
            const auto* table = is_read() ? piece.plan->table_of(part) : nullptr;
            if (table != nullptr && table->is_view && place.is_of(part.keyspace, table->base)) return true;
            if (!place.is_of(part.keyspace, part.table)) continue;
            const auto partition = token_of(part, piece.values, scratch);
            if (!partition || place.has(*partition, clustering_key(part, piece.values))) return true;
        }
    }
    return false;
}

bool ClientRequest::touch(const sync::WatchedRows& rows, Bytes& scratch) const {
    bool is_watched = false;
    for (const auto& piece : pieces) {
        if (piece.plan->parts.empty()) return rows.touch_all();
        for (const auto& part : piece.plan->parts) {
            const auto* table = is_read() ? piece.plan->table_of(part) : nullptr;
            is_watched |= table != nullptr && table->is_view
                              ? rows.touch(part.keyspace, table->base, std::nullopt)
                              : rows.touch(part.keyspace, part.table, token_of(part, piece.values, scratch));
        }
    }
    return is_watched;
}

}  // namespace penumbra::proxy
