#include "proxy/exchange/exchange.h"

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"
#include "proxy/client/login_checks.h"
#include "proxy/client/paging.h"
#include "proxy/exchange/exchange_pool.h"
#include "proxy/exchange/hand_over.h"
#include "proxy/exchange/read_sampling.h"
#include "proxy/request/evaluated_frame.h"
#include "proxy/request/request_reports.h"
#include "proxy/request/request_rules.h"
#include "proxy/request/write_order.h"
#include "proxy/shard/request_cost.h"
#include "proxy/split/merged_read.h"
#include "proxy/split/schema_read.h"
#include "proxy/split/split_write.h"

namespace penumbra::proxy {

using cluster::Applied;

Exchange::Exchange(ShardServices& shard, ExchangePool& pool)
    : shard_(shard),
      pool_(pool),
      gates_(shard, request_),
      primary_(shard, request_, Role::primary, *this),
      response_(shard, request_, primary_, gates_),
      request_(this),
      write_(shard, request_, primary_, response_, *this) {
    const auto common_bytes = reinterpret_cast<const char*>(&request_.query) - reinterpret_cast<const char*>(this);
    const Footprint footprint{this, static_cast<std::uint16_t>(common_bytes), sizeof(Exchange)};
    primary_.set_footprint(footprint);
    write_.shadow().set_footprint(footprint);
}

// ---- from the client to the clusters

void Exchange::begin(ClientPtr client, const cql::FrameView& frame) {
    ASSERT(is_free());
    flags_.is_active = true;
    client->exchange_began();
    if (!request_.keyspace.empty() || !client->keyspace().empty()) request_.keyspace = client->keyspace();
    request_.client = std::move(client);
    request_.assign(frame);
    shard_.deadlines().watch_request(request_.deadline, shard_.options().request_timeout);
    if (frame.header.has(kForwardedFlag) && !accept_forwarded(shard_, request_)) [[unlikely]] {
        response_.redirect(kNotTheLeader);
        return finish();
    }
    if (check_decoded(request_.decode(shard_.statements()))) start();
}

void Exchange::begin(ClientPtr client, SubrequestPtr part) {
    request_.subrequest = std::move(part);
    begin(std::move(client), cql::view_frame(request_.subrequest->frame, cql::Direction::request).value());
}

bool Exchange::check_decoded(const std::optional<DecodeFailure>& failure) {
    if (!failure) [[likely]]
        return true;
    response_.refuse(*failure);
    finish();
    return false;
}

void Exchange::start() {
    if (request_.subrequest) [[unlikely]]
        return start_subrequest();
    if (request_.flags.is_mirrored) [[unlikely]]
        return ask_leader_again();
    gates_.resume();
    flags_.waits_for_schema = flags_.waits_for_disk = request_.flags.is_shared = false;
    request_.plan(shard_.router(), shard_.texts());
    if (hand_over(shard_, request_)) return finish();
    Phases phases;
    if (!route(phases)) return;
    if (request_.traits.needs_screening && !check_login(phases)) [[unlikely]]
        return;
    if (shard_.router()->has_cleanups()) [[unlikely]] {
        if (const auto why = cleanup_refusal(request_, *shard_.router()); !why.empty())
            return refuse(cql::ErrorCode::invalid, why);
    }
    if (request_.is_write()) {
        if (const auto why = old_write_refusal(request_, shard_);
            !why.empty() && !(forwarder_ && forwarder_->may_be_applied())) [[unlikely]] {
            gates_.end_hold();
            ++shard_.counters().errors;
            gates_.count_failure();
            return refuse(cql::ErrorCode::invalid, why);
        }
        if (!await_clock()) return;
    }
    if (shard_.fleet() && !serve_here(phases)) [[unlikely]]
        return;
    if (request_.is_prepare()) [[unlikely]] {
        const auto why = divided_batch_refusal(*request_.pieces.front().plan, shard_);
        return why.empty() ? dispatch() : refuse(cql::ErrorCode::invalid, why);
    }
    if (request_.traits.needs_screening && !screen()) [[unlikely]]
        return;
    if (!shard_.fleet() && request_.is_write() && routing::is_shadowed(request_.phase) &&
        !may_write_tables(shard_, request_)) [[unlikely]] {
        flags_.waits_for_disk = true;
        return pool_.start_after_announcement(*this);
    }
    if (request_.traits.mirroring == Mirroring::resync && !write_.shadow().take_turn()) [[unlikely]]
        return;
    if (!gates_.enter(*this)) return;
    if ((phases.size() > 1 || request_.parameters.paging_state) && needs_split(request_, phases)) [[unlikely]] {
        if (!request_.is_write() || evaluate_volatiles()) split();
        return;
    }
    dispatch();
}

bool Exchange::admit_unknown_table() {
    // The table may have been created a moment ago, and may belong to a migration.
    if (!flags_.has_refreshed_schema && (!request_.is_prepare() || shard_.may_borrow_schema())) {
        flags_.has_refreshed_schema = flags_.waits_for_schema = true;
        request_.phase = shard_.router()->default_phase();
        pool_.start_after_refresh(*this);
        return false;
    }
    if (request_.is_prepare() || !refuse_unknown_table(shard_, request_, flags_.is_schema_current)) return true;
    finish();
    return false;
}

void Exchange::on_schema_reload(bool has_succeeded) {
    flags_.is_schema_current = has_succeeded;
    start();
}

bool Exchange::route(Phases& phases) {
    request_.scopes.clear();
    if (request_.any_plan(&Plan::unknown_table) && !admit_unknown_table()) [[unlikely]]
        return false;
    if (request_.is_prepare()) {
        phases.push_back(preparing_phase(*request_.pieces.front().plan, shard_));
    } else {
        for (const auto& piece : request_.pieces) {
            collect_routes(*piece.plan, piece.values, phases, request_.scopes);
            if (INJECT("proxy.batch_by_first_statement")) break;
        }
        if (request_.traits.mirroring == Mirroring::resync) [[unlikely]]
            report_conditions(request_, *shard_.context().condition_use);
    }
    request_.phase = phases.empty()       ? shard_.router()->default_phase()
                     : phases.size() == 1 ? phases.front()
                                          : routing::meet(phases);
    return true;
}

bool Exchange::await_clock() {
    const auto at = earliest_start(shard_, request_);
    request_.flags.is_ordered = true;
    if (at <= Shard::here().now() || at <= Shard::here().clock().now()) [[likely]]
        return true;
    if (at >= request_.deadline.at()) {
        refuse_for_clock();
        return false;
    }
    flags_.waits_for_clock = true;
    clock_timer_ = Shard::here().call_at(at, [this] {
        flags_.waits_for_clock = false;
        start();
    });
    return false;
}

void Exchange::refuse_for_clock() {
    gates_.count_failure();
    gates_.end_hold();
    refuse(cql::ErrorCode::overloaded,
           "the primary's clock is behind the timestamp of an earlier write, which would hide this one. Check the "
           "clocks of both clusters. The write was not executed");
}

bool Exchange::serve_here(const Phases& phases) {
    // Any other write gets its timestamp after its waits, so that it is later than what it has waited for.
    const bool may_be_shared = !shard_.fleet()->leads && routing::is_shadowed(request_.phase);
    if (may_be_shared && (request_.parameters.timestamp || !is_dated_by_leader(shard_, request_))) assign_timestamp();
    auto [to, why] = route_in_fleet(shard_, request_, phases);
    if (to == FleetRoute::To::here_with_share && request_.is_read() && pool_.read_share() != 0 &&
        (request_.flags.is_drawn || pool_.shadow_reads().draws(pool_.read_share()))) [[unlikely]] {
        request_.flags.is_drawn = true;
        to = FleetRoute::To::leader;
    }
    request_.flags.needs_lease = to == FleetRoute::To::here_with_lease;
    request_.flags.is_shared = to == FleetRoute::To::here_with_share;
    if (to == FleetRoute::To::leader) {
        if (!may_be_shared) assign_timestamp();
        forward();
        return false;
    }
    if (to == FleetRoute::To::next_proxy) {
        response_.redirect(why);
        finish();
        return false;
    }
    return true;
}

void Exchange::forward(bool may_be_applied) {
    if (!forwarder_)
        forwarder_ = std::make_unique<Forwarder>(shard_, request_, response_, static_cast<Forwarder::Listener&>(*this));
    forwarder_->send(may_be_applied);
}

void Exchange::ask_leader_again() {
    // A former leader may have changed the primary, or have applied what the primary refused here.
    const auto phase = shard_.router()->of_scope(request_.scopes.front()).route.phase;
    const bool may_go_on =
        shard_.fleet()->leads && phase == request_.phase && primary_.outcome() != LegOutcome::refused;
    if (!may_go_on || route_in_fleet(shard_, request_, {phase}).to != FleetRoute::To::here_with_lease) return forward();
    write_.take_over();
    advance();
}

void Exchange::on_leader_end(AtLeader how) {
    if (!request_.flags.is_mirrored) return finish();
    write_.on_leader_end(how);
    advance();
}

bool Exchange::check_login(const Phases& phases) {
    Phases reached = phases;
    if (request_.has_cursor()) {
        const bool is_merged = is_merged_paging_state(request_.parameters.paging_state->bytes());
        const auto issuer = request_.page_side.value_or(issuer_of_untagged(request_.phase));
        reached.push_back(routing::only(issuer));
        if (is_merged) reached.push_back(routing::only(routing::other(issuer)));
    }
    // Only a request for rows involves the shadow.
    const bool asks_one = request_.is_prepare() || (request_.is_read() && !request_.touches_rows());
    for (const auto& piece : request_.pieces) {
        for (auto phase : reached) {
            if (asks_one) phase = routing::only(routing::primary_of(phase));
            const auto refusal = login_refusal(shard_, request_.client->identity(), *piece.plan, phase);
            if (!refusal) continue;
            gates_.end_hold();
            refuse(refusal->code, refusal->why);
            return false;
        }
    }
    return true;
}

bool Exchange::screen() {
    std::string_view closed = closed_rows_refusal(request_);
    const auto refuses_counters = [this](routing::ScopeId scope) {
        return shard_.gate(scope).catch_up.refuses_counters;
    };
    if (request_.is_counter() && request_.is_write() && !request_.subrequest &&
        std::ranges::any_of(request_.scopes, refuses_counters))
        closed =
            "a switch is waiting for earlier counter updates that timed out, so this one was not executed. Try again";
    if (!closed.empty()) {
        gates_.end_hold();
        ++shard_.counters().errors;
        gates_.count_failure();
        refuse(cql::ErrorCode::overloaded, closed);
        return false;
    }
    if (const auto why = unsafe_write_refusal(request_, *shard_.router(), ServerKinds::of(shard_)); !why.empty()) {
        gates_.end_hold();
        refuse(cql::ErrorCode::invalid, why);
        return false;
    }
    if (request_.any_plan(&Plan::names_role_table)) {
        if (const auto why = stand_in_refusal(shard_, request_.client->identity()); !why.empty()) {
            gates_.end_hold();
            refuse(cql::ErrorCode::unauthorized, why);
            return false;
        }
    }
    if (!request_.is_read()) return true;
    const auto& piece = request_.pieces.front();
    if (piece.plan->estimated) request_.phase = estimating_phase(piece, shard_.context()).value_or(request_.phase);
    const auto side = request_.page_side.value_or(routing::primary_of(request_.phase));
    const bool is_filtered = piece.plan->lists_objects && borrows_login(shard_, request_.client->identity(), side);
    if (is_filtered && request_.has_cursor()) {
        refuse(cql::ErrorCode::invalid, "another cluster now answers this read of the schema; begin it again");
        return false;
    }
    if (!is_filtered && (!piece.plan->reads_borrowed_schema || request_.has_cursor())) return true;
    split();
    return false;
}

bool Exchange::evaluate_volatiles() {
    auto& timestamps = shard_.timestamps(routing::primary_of(request_.phase));
    auto evaluated = EvaluatedFrame::of(request_, shard_.statements(), timestamps, shard_.uuid_node());
    if (!evaluated) return true;
    if (evaluated->size() > request_.frame.size())
        pool_.charge(*this, request_cost(evaluated->size()) - request_cost(request_.frame.size()));
    if (!check_decoded(evaluated->move_into(request_, shard_.statements()))) return false;
    request_.plan(shard_.router(), shard_.texts());
    request_.find_token(shard_.scratch());
    return true;
}

void Exchange::split() {
    flags_.is_split = true;
    if (request_.is_write()) {
        request_.find_token(shard_.scratch());
        if (!request_.parameters.timestamp) assign_timestamp();
        write_.record_whole();
    }
    shard_.tasks().spawn(run_split(this));
}

Task<void> Exchange::run_split(Exchange* self) {
    const auto& whole = self->request_;
    SplitRequest request{.shard = self->shard_,
                         .runner = self->pool_,
                         .client = whole.client,
                         .frame = whole.view,
                         .pieces = whole.pieces,
                         .parameters = whole.parameters,
                         .keyspace = whole.keyspace,
                         .batch_type = whole.batch_type,
                         .timestamp = whole.write_timestamp(),
                         .deadline = self->request_.deadline,
                         .primary = routing::primary_of(whole.phase)};
    const bool reads_schema =
        (whole.pieces.front().plan->reads_borrowed_schema || whole.pieces.front().plan->lists_objects) &&
        !whole.has_cursor();
    auto* const run = whole.is_write() ? split_write : reads_schema ? schema_read : merged_read;
    self->split_ = &request;
    const auto response = co_await run(&request);
    if (request.starts_over && !self->response_.is_answered()) {
        self->flags_.is_split = false;
        self->gates_.leave();
        self->shard_.progress().note();
        self->start();
        co_return;
    }
    self->response_.answer_split(response.frame, response.paged_by);
    for (const auto& finished : request.unfinished) co_await finished;
    self->finish();
}

void Exchange::start_subrequest() {
    const auto& part = *request_.subrequest;
    if (part.deadline->is_armed()) shard_.deadlines().share_deadline(request_.deadline, *part.deadline);
    request_.keyspace = part.keyspace;
    request_.phase = part.route.phase;
    request_.scopes = part.route.scopes;
    request_.plan(shard_.router(), shard_.texts());
    if (request_.is_write() && !request_.parameters.timestamp) request_.timestamp = part.timestamp;
    if (part.by_resync) request_.traits.mirroring = Mirroring::resync;
    dispatch();
}

/// A write to one cluster gets a timestamp too. A server orders only its own timestamps within a millisecond,
/// and the writes of one client go to several nodes.
void Exchange::assign_timestamp() {
    if (!request_.is_write()) return;
    if (const auto& own = request_.parameters.timestamp) {
        if (!ClientClocks::is_near(*own, shard_.stats().recent_wall_micros)) [[unlikely]]
            report_client_clock(shard_, request_);
    } else if (!request_.timestamp) {
        request_.timestamp = date_write(shard_, request_);
    }
}

void Exchange::dispatch() {
    request_.find_token(shard_.scratch());
    if (request_.traits.has_json_condition) [[unlikely]] {
        if (const auto why = lost_condition_refusal(request_, ServerKinds::of(shard_)); !why.empty())
            return refuse(cql::ErrorCode::invalid, why);
    }
    if (const auto why = cdc_refusal(request_, *shard_.router()); !why.empty()) [[unlikely]]
        return refuse(cql::ErrorCode::invalid, why);
    const bool is_mirrored = request_.is_write() && routing::is_shadowed(request_.phase);
    request_.flags.is_mirrored = is_mirrored;
    if (is_mirrored && request_.traits.mirroring == Mirroring::resync && !request_.subrequest && !evaluate_volatiles())
        return;
    assign_timestamp();
    if (const auto why = stray_timestamp_refusal(request_, shard_); !why.empty()) [[unlikely]]
        return refuse(cql::ErrorCode::overloaded, why);
    if (request_.is_prepare() && has_two_primaries(*request_.pieces.front().plan)) write_.shadow().arm_deadline();
    if (!is_mirrored || write_.begin()) send_legs();
}

void Exchange::send_legs() {
    flags_.is_advancing = true;  // a send that fails at once must not end the request before both legs have started
    const auto primary = routing::primary_of(request_.phase);
    if (!request_.subrequest || !request_.subrequest->sent) [[likely]] {
        primary_.send(request_.is_read() ? request_.page_side.value_or(primary) : primary);
        // The shadow must not get a write that surely did not reach the primary.
        if (request_.flags.is_mirrored && request_.traits.mirroring == Mirroring::exact && primary_.is_in_flight() &&
            !write_.shadow().follows_primary())
            write_.shadow().send();
    } else if (const auto& sent = *request_.subrequest->sent; sent.side == primary) {
        primary_.adopt(sent);
        write_.on_primary_adopted();
    } else {
        write_.shadow().adopt(sent);
        primary_.send(primary);
    }
    flags_.is_advancing = false;
    advance();
}

// ---- from the clusters to the client

void Exchange::on_primary_end(const cql::FrameView* frame, const Error* error) {
    const auto answer = [&] {
        frame ? response_.answer(*frame) : response_.answer_failure(*error, primary_.applied());
    };
    if (request_.is_prepare()) {
        write_.shadow().cancel_deadline();
        const auto& plan = *request_.pieces.front().plan;
        if ((!frame || (!primary_.is_ok() && lacks_columns(primary_.side(), plan, shard_))) && retry_prepare()) return;
        if (!frame && may_prepare_on_leader(shard_, request_)) return forward();
    } else if (flags_.asked_both) [[unlikely]] {
        // Drivers poll until a trace is there. So the first cluster's empty result is better than the second's error.
        const auto empty = response_.take_kept();
        if (!primary_.is_ok() && !empty.empty()) {
            response_.answer(cql::view_frame(empty, cql::Direction::response).value());
        } else {
            answer();
        }
        return advance();
    } else if (request_.is_read() && (retry_shared_read(frame) || retry_trace(frame))) {
        return;
    }
    if (primary_.is_ok()) {
        report_executed(shard_, request_);
    } else {
        report_failed(shard_, request_, frame);
    }
    if (flags_.is_handed_over && !primary_.is_ok()) [[unlikely]] {
        // A refusal would tell the client that nothing was applied. The write becomes pending for the present shadow.
        const auto phase = shard_.router()->of_scope(request_.scopes.front()).route.phase;
        primary_.adopt({routing::primary_of(phase), LegOutcome::unknown});
        const Error unknown(Errc::timeout, "only one cluster confirmed the write during a switch");
        write_.on_primary_end(nullptr, &unknown);
    } else if (request_.flags.is_mirrored) {
        if (frame && write_.keeps_response()) pool_.charge(*this, frame->whole.size());
        write_.on_primary_end(frame, error);
    } else if (request_.is_prepare() && frame) {
        response_.answer_prepare(*frame);
    } else {
        answer();
        if (const auto share = pool_.read_share(); share != 0 && !request_.subrequest && !request_.flags.is_shared)
            [[unlikely]]
            offer_read(shard_, pool_.shadow_reads(), share, request_, primary_, frame);
    }
    advance();
}

bool Exchange::retry_shared_read(const cql::FrameView* frame) {
    if (!request_.flags.is_shared || !request_.deadline.is_armed()) return false;
    // The leader may reach a cluster that this proxy cannot.
    if (frame && shard_.holds_share()) [[likely]]
        return false;
    request_.flags.needs_leader = true;
    restart_read();
    return true;
}

bool Exchange::retry_trace(const cql::FrameView* frame) {
    if (request_.pieces.size() != 1 || !request_.pieces.front().plan->reads_traces) [[likely]]
        return false;
    const auto other = routing::other(primary_.side());
    if (!request_.deadline.is_armed() || request_.has_cursor() || shard_.router()->is_retired(other) ||
        borrows_login(shard_, request_.client->identity(), other))
        return false;
    if (frame && frame->header.opcode == cql::Opcode::result) {
        const auto rows = cql::decode_rows(*frame);
        if (!rows || rows.value().row_count() > 0) return false;
        response_.keep(*frame);
    }
    flags_.asked_both = true;
    primary_.send(other);
    return true;
}

/// Either cluster can answer a PREPARE, and the failure detector takes seconds to report a silent one.
bool Exchange::retry_prepare() {
    const auto other = routing::other(primary_.side());
    const bool may_answer =
        shard_.context().cluster(other).is_connected() || has_two_primaries(*request_.pieces.front().plan);
    if (!request_.deadline.is_armed() || !may_answer || shard_.router()->is_retired(other) ||
        login_refusal(shard_, request_.client->identity(), *request_.pieces.front().plan, routing::only(other)) ||
        std::exchange(flags_.asked_both, true))
        return false;
    primary_.reset();
    primary_.send(other);
    return true;
}

void Exchange::on_shadow_end(const cql::FrameView* frame, const Error* error) {
    write_.shadow().record_end(frame, error);
    advance();
}

void Exchange::on_grace_end() {
    write_.shadow().end_grace();
    advance();
}

void Exchange::advance() {
    shard_.progress().note();  // a step may begin the copy of a row, which has no leg
    if (flags_.is_advancing || is_free() || primary_.is_in_flight()) return;
    if (request_.flags.is_mirrored) {
        // What a step starts may end at once and call this again. The next step sees its result.
        flags_.is_advancing = true;
        const bool is_complete = write_.run();
        flags_.is_advancing = false;
        if (is_complete) finish();
    } else if (response_.is_answered() && primary_.outcome() != LegOutcome::unused) {
        finish();
    }
}

// ---- deadlines and other events

void Exchange::on_request_deadline() {
    // A proxy that stops ends its requests early. They must not go on at the leader.
    if (request_.flags.is_shared) request_.deadline.cancel();
    if (forwarder_ && forwarder_->is_active()) return forwarder_->give_up("the leader proxy did not respond in time");
    if (flags_.is_split) {
        return response_.answer_failure(Error(Errc::timeout, "a request that spans both clusters timed out"),
                                        Applied::unknown);
    }
    if (flags_.waits_for_clock) return refuse_for_clock();
    if (flags_.waits_for_disk) {
        gates_.count_failure();
        return refuse(cql::ErrorCode::overloaded,
                      "the request timed out waiting for the disk of the state directory; it was not executed");
    }
    if (write_.time_out_intents()) return;
    if (write_.shadow().is_waiting_for_turn()) {
        gates_.count_failure();
        return refuse(
            cql::ErrorCode::overloaded,
            "the request timed out waiting for other conditional writes to its partition; it was not executed");
    }
    if (gates_.is_waiting() || flags_.waits_for_schema) {
        gates_.count_failure();
        gates_.end_hold();
        gates_.stop_waiting(*this);
        return refuse(cql::ErrorCode::overloaded,
                      "the request timed out waiting for a phase or schema change; it was not executed");
    }
    if (!primary_.is_in_flight()) return write_.time_out();
    primary_.abandon();
    const Error late(Errc::timeout,
                     fmt::format("the {} cluster did not respond in time", routing::to_string(primary_.side())));
    on_primary_end(nullptr, &late);
}

void Exchange::on_slow_request() {
    primary_.on_slow();
    write_.shadow().on_slow();
}

void Exchange::on_shadow_deadline() {
    if (request_.is_prepare()) {
        retry_prepare();
    } else {
        write_.shadow().on_deadline();
    }
}

void Exchange::on_new_leader() {
    if (forwarder_ && forwarder_->is_active()) forwarder_->on_new_leader();
}

bool Exchange::abandon(routing::Side side) {
    auto& shadow = write_.shadow();
    if (shadow.abort_copy()) return false;
    const Error why(Errc::timeout, fmt::format("the {} cluster did not respond before a switch, failover or repair",
                                               routing::to_string(side)));
    if (primary_.is_in_flight() && primary_.side() == side) {
        primary_.abandon();
        on_primary_end(nullptr, &why);
        return true;
    }
    if (shadow.leg().is_in_flight() && shadow.leg().side() == side) shadow.give_up(why);
    return false;
}

bool Exchange::hand_over_to(routing::Side next, SlowWrites slow) {
    const auto serial = request_.serial;
    const auto& shadow = write_.shadow().leg();
    if (!primary_.is_in_flight()) {
        // The journal takes the write over, and its client gets the primary's response.
        if (slow == SlowWrites::time_out || !write_.shadow().is_strict()) abandon(routing::other(primary_.side()));
        return request_.serial != serial;
    }
    if (request_.flags.is_mirrored && primary_.side() != next && !request_.subrequest) {
        write_.shadow().send_ahead();
        if (shadow.is_ok() || INJECT("proxy.hand_over_unconfirmed_write")) return flags_.is_handed_over = true;
        if (shadow.is_in_flight()) return false;  // A replay would take no less time.
    }
    if (slow == SlowWrites::time_out) abandon(primary_.side());
    return request_.serial != serial;
}

void Exchange::restart_read() {
    gates_.leave();
    shard_.progress().note();
    if (!flags_.is_split) {
        primary_.reset();
        return start();
    }
    split_->starts_over = true;
    for (auto* part : pool_.parts()) {
        const auto& own = part->request_.subrequest;
        if (own && own->deadline == &request_.deadline) part->abandon(part->primary_.side());
    }
}

void Exchange::review_share(bool has_lapsed, std::vector<SharedWrite>& open) {
    const bool is_withheld = shard_.share().withholds(request_.scopes.front());
    if (!request_.flags.is_mirrored) {
        if (primary_.is_in_flight() && (has_lapsed || is_withheld)) restart_read();
        return;
    }
    add_shared_writes(shard_, request_, write_.shared_at(), open);
    if (!is_withheld || Shard::here().now() < write_.shared_at() + shard_.write_patience().of(true)) return;
    const auto serial = request_.serial;
    const auto primary = routing::primary_of(request_.phase);
    abandon(routing::other(primary));
    if (request_.serial == serial) abandon(primary);
}

bool Exchange::may_write_to(const sync::Place& place) const {
    return request_.may_write() && request_.may_touch(place, shard_.scratch());
}

// ---- the end

void Exchange::refuse(cql::ErrorCode code, std::string_view why) {
    response_.refuse(code, why);
    finish();
}

void Exchange::finish() {
    // A conditional write takes its turn before it is known to be mirrored.
    const bool has_write = request_.flags.is_mirrored || request_.traits.mirroring != Mirroring::exact ||
                           (flags_.is_split && write_.is_recorded());
    if (has_write) write_.end();
    if (request_.is_write() && primary_.is_ok()) {
        shard_.write_patience().record(request_.traits.mirroring == Mirroring::exact,
                                       Shard::here().now() - request_.arrived_at(shard_.options().request_timeout));
    }
    if (primary_.outcome() == LegOutcome::unknown && !request_.flags.is_mirrored && request_.is_write()) [[unlikely]] {
        // Rows that only the target serves are never shadowed again.
        if (primary_.side() == routing::Side::source) shard_.context().follow_ups->expect_unshadowed();
    }
    if (flags_.waits_for_clock) [[unlikely]]
        Shard::here().cancel(clock_timer_);
    primary_.reset();
    gates_.reset();
    if (has_write) write_.reset();
    response_.reset();
    const auto client = std::move(request_.client);
    request_.reset();
    if (request_.subrequest) [[unlikely]]
        std::exchange(request_.subrequest, nullptr)->finished.set(Unit{});
    flags_ = {};
    pool_.give_back(*this);
    client->exchange_ended();
}

void Exchange::free_buffers() {
    Bytes().swap(request_.frame);
    response_.take_kept();
}

}  // namespace penumbra::proxy
