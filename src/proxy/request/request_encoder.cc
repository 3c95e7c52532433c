#include "proxy/request/request_encoder.h"

#include "proxy/client/paging.h"
#include "proxy/request/request_rules.h"

namespace penumbra::proxy {

void RequestEncoder::encode(Bytes& out, const Destination& to, cql::FrameEdit& edit) const {
    if (request_.view.header.opcode == cql::Opcode::execute) {
        const auto& there = request_.pieces[0].prepared->on_side(to.side);
        if (is_plain_execute(there, to)) {
            cql::append_execute(out, request_.view, request_.executed, request_.parameters, to.stream, there.id,
                                request_.timestamp, to.consistency);
            return;
        }
    }
    // Edits are cheapest in the order of the frame.
    edit.reset(request_.view);
    edit.set_stream(to.stream);
    // The client gets the primary's trace.
    if (to.role == Role::shadow) edit.clear_flag(cql::header_flag::kTracing);
    if (request_.prefix.size > 0 && (to.role == Role::shadow || !to.topology || to.topology->is_scylla))
        edit.strip_payload(request_.prefix);
    replace_prepared_ids(to.side, edit);
    if (to.consistency) edit.replace_consistency(request_.parameters, *to.consistency);
    expand_repeated_names(edit);
    if (request_.page_side && request_.parameters.paging_state) {
        if (const auto tagged = untag_paging_state(request_.parameters.paging_state->bytes()))
            edit.replace_paging_state(request_.parameters, cql::CellView(tagged->state));
    }
    if (request_.timestamp) edit.add_timestamp(request_.parameters, *request_.timestamp);
    // A server need not know the field before v5. The connection has the same keyspace.
    if (request_.parameters.keyspace && request_.view.version() < cql::ProtocolVersion::v5)
        edit.remove_keyspace(request_.parameters);
    edit.append_to(out);
}

bool RequestEncoder::is_plain_execute(const BackendStatement& there, const Destination& to) const {
    if (request_.prefix.size > 0 || request_.page_side || request_.traits.repeats_names) return false;
    if (there.id.size() != request_.executed.id.size() || request_.executed.result_metadata_id) return false;
    if (request_.parameters.has(cql::query_flag::kSkipMetadata) &&
        !request_.pieces[0].prepared->client_knows_columns(to.side))
        return false;
    if (to.role == Role::shadow && request_.view.header.has(cql::header_flag::kTracing)) return false;
    if (request_.parameters.keyspace && request_.view.version() < cql::ProtocolVersion::v5) return false;
    return !request_.timestamp || !request_.parameters.timestamp;
}

void RequestEncoder::replace_prepared_ids(routing::Side side, cql::FrameEdit& edit) const {
    if (request_.view.header.opcode == cql::Opcode::execute) {
        auto& prepared = *request_.pieces[0].prepared;
        const auto& there = prepared.on_side(side);
        edit.replace_id(request_.executed, there.id);
        if (!request_.executed.result_metadata_id) {
            if (!prepared.client_knows_columns(side)) edit.ask_for_metadata(request_.parameters);
        } else if (equal(*request_.executed.result_metadata_id, there.columns)) {
            // Any other id stays. The cluster does not know it, and sends its columns.
            edit.replace_result_metadata_id(request_.executed, there.result_metadata_id);
        }
    } else if (request_.view.header.opcode == cql::Opcode::batch) {
        std::size_t n = 0;
        for (const auto& child : request_.children) {
            if (child.prepared) edit.replace_id(child, request_.pieces[n].prepared->on_side(side).id);
            ++n;
        }
    }
}

void RequestEncoder::expand_repeated_names(cql::FrameEdit& edit) const {
    if (!request_.traits.repeats_names) return;
    // A PREPARE stays unchanged: the client must learn how the cluster numbers the values.
    if (request_.view.header.opcode == cql::Opcode::query) {
        request_.pieces.front().plan->repeated_names->edit(cql::decode_query(request_.view).value(), max_frame_bytes_,
                                                           edit);
    } else if (request_.view.header.opcode == cql::Opcode::execute) {
        request_.pieces.front().plan->repeated_names->edit(cql::decode_execute(request_.view).value(), max_frame_bytes_,
                                                           edit);
    } else if (request_.view.header.opcode == cql::Opcode::batch) {
        const auto batch = cql::decode_batch(request_.view);
        std::size_t n = 0;
        for (const auto& child : batch.value().children) {
            if (const auto& names = request_.pieces[n++].plan->repeated_names)
                names->edit(child, max_frame_bytes_, edit);
        }
    }
}

void encode_request(ShardServices& shard, const ClientRequest& request, routing::Side side, Role role,
                    std::int16_t stream, Bytes& out) {
    const RequestEncoder::Destination to{side, role, stream, level_on(role, request, shard.options()),
                                         shard.pool(side).topology().get()};
    RequestEncoder(request, shard.options().max_frame_bytes).encode(out, to, shard.edit());
}

}  // namespace penumbra::proxy
