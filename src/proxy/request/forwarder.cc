#include "proxy/request/forwarder.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/inject.h"
#include "cql/protocol/response_peeks.h"
#include "proxy/request/request_rules.h"
#include "proxy/request/shared_route.h"
#include "proxy/request/write_record.h"

namespace penumbra::proxy {

using cluster::Applied;

FleetRoute route_in_fleet(ShardServices& shard, const ClientRequest& request, const Phases& phases) {
    using To = FleetRoute::To;
    // Prepared ids are the same at every proxy, so each proxy asks the clusters itself.
    if (request.is_prepare()) return {To::here};
    const auto& part = *shard.fleet();
    const auto standing = part.standing->load();
    const auto now = part.standing->now();
    if (!standing.is_awake(now)) return {To::next_proxy, "this proxy was paused for several seconds"};
    // The leader may know more about a table that a follower has closed.
    const bool is_closed = request.traits.needs_screening && !part.leads && !closed_rows_refusal(request).empty();
    if (!is_closed && (!part.is_for_leader(request.phase, request.scopes) || INJECT("fleet.scope_stands_still"))) {
        if (!part.leads && !request.client->is_forwarding() && may_be_below_stray(shard, request, now)) [[unlikely]]
            return {To::leader};
        // No phase follows target_only, so a proxy that is cut off still has the right route.
        if (request.phase == routing::Phase::target_only || standing.is_member(now)) return {To::here};
        return {To::next_proxy, "this proxy is cut off from its fleet"};
    }
    if (part.leads && standing.leads(now)) {
        if (!request.is_write() || !routing::is_shadowed(request.phase)) return {To::here_with_lease};
        // Both announcements share a beat.
        const bool has_scopes = shard.may_write(request.scopes);
        if (may_write_tables(shard, request) && has_scopes) return {To::here_with_lease};
        // The write waits for its announcement in the queue of the requests that have no leader.
        return {To::leader};
    }
    if (request.client->is_forwarding()) return {To::next_proxy, kNotTheLeader};
    const bool needs_both = phases.size() != 1 || (request.parameters.paging_state && needs_split(request, phases));
    if (!part.leads && !is_closed && !needs_both && standing.is_member(now) && may_serve_shared(shard, request, now))
        return {To::here_with_share};
    return {To::leader};
}

bool accept_forwarded(const ShardServices& shard, ClientRequest& request) {
    request.client->note_forwarding();
    auto mark = take_mark(request.frame);
    if (mark) {
        request.flags.is_drawn = (mark->round & kDrawnRead) != 0;
        request.flags.was_shadowed = (mark->round & kWasShadowed) != 0;
        mark->round &= ~(kDrawnRead | kWasShadowed);
    }
    request.view = cql::view_frame(request.frame, cql::Direction::request).value();
    const auto& part = shard.fleet();
    return mark && part && part->leads && part->standing->accepts(*mark);
}

bool may_prepare_on_leader(ShardServices& shard, const ClientRequest& request) {
    return shard.fleet() && !shard.fleet()->leads && !request.client->is_forwarding() && request.deadline.is_armed() &&
           shard.leader().pool() != nullptr;
}

void Forwarder::send(bool may_be_applied) {
    if (state_.serial != request_.serial) state_ = {.serial = request_.serial};
    state_.may_be_applied |= may_be_applied;
    state_.is_active = true;
    submit();
}

void Forwarder::submit() {
    auto* pool = shard_.leader().pool();
    if (!pool) return wait();
    const auto keyspace =
        state_.preparing ? std::string_view(state_.preparing->text->keyspace) : request_.required_keyspace();
    cluster::Pool::Placement to;
    to.group = request_.client->leader_group(*pool, keyspace);
    if (const auto submitted = pool->submit(*this, to); !submitted) on_failed(submitted.error(), Applied::no);
}

void Forwarder::write_to(Bytes& out, std::int16_t stream) {
    if (state_.preparing) {
        cql::encode_prepare(out, {.version = request_.version, .stream = stream}, state_.preparing->text->text());
        return;
    }
    auto& edit = shard_.edit();
    edit.reset(request_.view);
    edit.set_stream(stream);
    // The leader may know other columns than this client. From v5 on, the id of the metadata tells.
    if (request_.opcode == cql::Opcode::execute && request_.version < cql::ProtocolVersion::v5)
        edit.ask_for_metadata(request_.parameters);
    if (request_.timestamp) edit.add_timestamp(request_.parameters, *request_.timestamp);
    const auto at = out.size();
    edit.append_to(out);
    auto mark = shard_.fleet()->standing->mark();
    // A leader that gives no share may not know the bit.
    if (request_.flags.is_drawn && shard_.holds_share()) mark.round |= kDrawnRead;
    if (request_.flags.was_shadowed) mark.round |= kWasShadowed;
    add_mark(out, at, mark);
}

void Forwarder::on_reply(const cql::FrameView& frame) {
    const auto statement = std::exchange(state_.preparing, nullptr);
    const bool is_error = frame.header.opcode == cql::Opcode::error;
    const auto has_code = [&](cql::ErrorCode wanted) {
        const auto code = cql::peek_error_code(frame);
        return code && code.value() == wanted;
    };
    // That proxy no longer leads, or its cluster's node is starting. Nothing was executed.
    if (is_error && has_code(cql::ErrorCode::is_bootstrapping)) return wait();
    if (statement && !is_error) return submit();
    if (!statement && is_error && cql::is_unprepared(frame) && prepare_missing(frame)) return;
    if (is_error && state_.may_be_applied && request_.is_write() && !has_code(cql::ErrorCode::write_timeout) &&
        !has_code(cql::ErrorCode::write_failure))
        return end_with(Error(Errc::timeout, "the write failed at its second attempt"), Applied::unknown);
    if (statement) {
        // The client's own PREPARE will get the reason.
        response_.ask_to_prepare(*statement->text);
    } else {
        if (!is_error && routing::is_shadowed(request_.phase)) note_shown(shard_, request_);
        response_.relay(frame);
    }
    end(is_error ? AtLeader::failed : AtLeader::applied);
}

bool Forwarder::prepare_missing(const cql::FrameView& frame) {
    const auto error = cql::decode_error(frame);
    const auto* unprepared = error ? std::get_if<cql::Unprepared>(&error.value().detail) : nullptr;
    if (!unprepared || state_.prepares++ > request_.pieces.size()) return false;
    const auto known = std::ranges::find_if(request_.pieces, [&](const Piece& piece) {
        return piece.prepared && equal(piece.prepared->text->id, unprepared->id);
    });
    if (known == request_.pieces.end()) return false;
    state_.preparing = known->prepared;
    submit();
    return true;
}

bool Forwarder::may_repeat() const {
    // Counters and lists would count twice. Conditions, now() and unparsed statements may have another result.
    const auto& traits = request_.traits;
    // A second leader would give a write without a timestamp another one.
    const bool is_dated = request_.parameters.timestamp || request_.timestamp;
    return request_.is_read() || (request_.is_write() && is_dated && traits.mirroring == Mirroring::exact &&
                                  !traits.has_unparsed_piece && !traits.binds_json);
}

void Forwarder::on_failed(const Error& error, Applied applied) {
    const bool did_nothing = applied == Applied::no || state_.preparing;
    state_.preparing.reset();
    if (did_nothing) {
        // The leader has refused the connection's login or keyspace, which are the client's own.
        const bool is_refusal =
            error.code == Errc::server && static_cast<cql::ErrorCode>(error.detail) != cql::ErrorCode::is_bootstrapping;
        if (is_refusal || error.code == Errc::overloaded) return end_with(error, Applied::no);
        return wait();
    }
    if (!may_repeat()) return end_with(error, Applied::unknown);
    state_.may_be_applied = true;
    wait();
}

void Forwarder::on_new_leader() {
    // A request that cannot be repeated keeps waiting for the former leader, which may have handed over gracefully.
    if (!is_pending() || !(state_.preparing || may_repeat())) return;
    cancel();
    state_.may_be_applied |= !state_.preparing;
    state_.preparing.reset();
    wait();
}

void Forwarder::wait() {
    if (!state_.waits_until) state_.waits_until = Shard::here().now() + kLeaderPatience;
    shard_.leader().wait(*this, *state_.waits_until);
}

void Forwarder::retry() {
    if (!state_.is_active) return;  // A write may outlive its response.
    deactivate();
    listener_.start();
}

void Forwarder::on_no_leader() {
    if (state_.is_active) give_up("the fleet has no leader, or the leader is unreachable");
}

void Forwarder::give_up(std::string_view why) {
    const bool was_sent = is_pending() && !state_.preparing;
    if (was_sent || state_.may_be_applied) return end_with(Error(Errc::timeout, std::string(why)), Applied::unknown);
    response_.redirect(why);
    end();
}

void Forwarder::deactivate() {
    cancel();
    state_.preparing.reset();
    state_.is_active = false;
}

void Forwarder::end_with(const Error& error, Applied applied) {
    response_.answer_failure(error, state_.may_be_applied ? Applied::unknown : applied);
    end();
}

void Forwarder::end(AtLeader how) {
    deactivate();
    listener_.on_leader_end(how);
}

}  // namespace penumbra::proxy
