#include "proxy/request/request_encoder.h"

#include "proxy/client/paging.h"

namespace penumbra::proxy {

void RequestEncoder::encode(Bytes& out, const Destination& to, cql::FrameEdit& edit) const {
    if (frame.header.opcode == cql::Opcode::execute) {
        const auto& there = pieces[0].prepared->on_side(to.side);
        if (is_plain_execute(there, to)) {
            cql::append_execute(out, frame, executed, parameters, to.stream, there.id, timestamp, to.consistency);
            return;
        }
    }
    // Edits are cheapest in the order of the frame.
    edit.reset(frame);
    edit.set_stream(to.stream);
    // The client gets the primary's trace.
    if (to.role == Role::shadow) edit.clear_flag(cql::header_flag::kTracing);
    if (prefix.size > 0 && (to.role == Role::shadow || !to.topology || to.topology->is_scylla))
        edit.strip_payload(prefix);
    replace_prepared_ids(to.side, edit);
    if (to.consistency) edit.replace_consistency(parameters, *to.consistency);
    expand_repeated_names(edit);
    if (has_tagged_paging_state && parameters.paging_state) {
        if (const auto tagged = untag_paging_state(parameters.paging_state->bytes()))
            edit.replace_paging_state(parameters, cql::CellView(tagged->state));
    }
    if (timestamp) edit.add_timestamp(parameters, *timestamp);
    // A server need not know the field before v5. The connection has the same keyspace.
    if (parameters.keyspace && frame.version() < cql::ProtocolVersion::v5) edit.remove_keyspace(parameters);
    edit.append_to(out);
}

bool RequestEncoder::is_plain_execute(const BackendStatement& there, const Destination& to) const {
    if (prefix.size > 0 || has_tagged_paging_state || repeats_names) return false;
    if (there.id.size() != executed.id.size() || executed.result_metadata_id) return false;
    if (parameters.has(cql::query_flag::kSkipMetadata) && !pieces[0].prepared->client_knows_columns(to.side))
        return false;
    if (to.role == Role::shadow && frame.header.has(cql::header_flag::kTracing)) return false;
    if (parameters.keyspace && frame.version() < cql::ProtocolVersion::v5) return false;
    return !timestamp || !parameters.timestamp;
}

void RequestEncoder::replace_prepared_ids(routing::Side side, cql::FrameEdit& edit) const {
    if (frame.header.opcode == cql::Opcode::execute) {
        auto& prepared = *pieces[0].prepared;
        const auto& there = prepared.on_side(side);
        edit.replace_id(executed, there.id);
        if (!executed.result_metadata_id) {
            if (!prepared.client_knows_columns(side)) edit.ask_for_metadata(parameters);
        } else if (equal(*executed.result_metadata_id, there.columns)) {
            // Any other id stays. The cluster does not know it, and sends its columns.
            edit.replace_result_metadata_id(executed, there.result_metadata_id);
        }
    } else if (frame.header.opcode == cql::Opcode::batch) {
        std::size_t n = 0;
        for (const auto& child : children) {
            if (child.prepared) edit.replace_id(child, pieces[n].prepared->on_side(side).id);
            ++n;
        }
    }
}

void RequestEncoder::expand_repeated_names(cql::FrameEdit& edit) const {
    if (!repeats_names) return;
    // A PREPARE stays unchanged: the client must learn how the cluster numbers the values.
    if (frame.header.opcode == cql::Opcode::query) {
        pieces.front().plan->repeated_names->edit(cql::decode_query(frame).value(), max_frame_bytes, edit);
    } else if (frame.header.opcode == cql::Opcode::execute) {
        pieces.front().plan->repeated_names->edit(cql::decode_execute(frame).value(), max_frame_bytes, edit);
    } else if (frame.header.opcode == cql::Opcode::batch) {
        const auto batch = cql::decode_batch(frame);
        std::size_t n = 0;
        for (const auto& child : batch.value().children) {
            if (const auto& names = pieces[n++].plan->repeated_names) names->edit(child, max_frame_bytes, edit);
        }
    }
}

}  // namespace penumbra::proxy
