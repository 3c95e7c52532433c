#include "proxy/request/leg.h"

#include <algorithm>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "cql/protocol/response_peeks.h"
#include "proxy/request/repeatable.h"
#include "proxy/request/request_encoder.h"
#include "proxy/request/request_rules.h"

namespace penumbra::proxy {

void Leg::send(routing::Side to) {
    side_ = to;
    state_.outcome = LegOutcome::pending;
    shard_.progress().note();
    if (state_.retries == 0) sent_at_ = Shard::here().now();
    send_next(nullptr);
}

void Leg::abandon() {
    // The leader repeats the write, so no journal entry stands for this attempt.
    if (request_.flags.is_shared && request_.is_write() && is_sent() && !state_.preparing)
        shard_.speculation().abandoned.adopt(side_, *this);
    cancel();
    drop_other();
    state_.ended_there = false;
    state_.outcome = LegOutcome::unknown;
    record_time();
}

void Leg::adopt(const LegResult& result) {
    side_ = result.side;
    state_.outcome = result.outcome;
    state_.ended_there = result.ended_there;
    state_.acceptance = result.acceptance;
    state_.open_attempts = result.open_attempts;
    if (result.sent_at != SteadyTime()) sent_at_ = result.sent_at;
}

void Leg::send_next(const Endpoint* node) {
    if (!request_.is_prepare() && !state_.effect) {
        for (const auto& piece : request_.pieces) {
            if (!piece.prepared) continue;
            const auto& there = piece.prepared->on_side(side_);
            if (!there.id.empty() && (request_.version < cql::ProtocolVersion::v5 || !there.result_metadata_id.empty()))
                continue;
            state_.preparing = piece.prepared;
            break;
        }
    }
    submit(node);
}

void Leg::submit(const Endpoint* node) {
    // After a pause of this process, the next leader may have repaired the row. A counter would then count twice.
    if (request_.flags.needs_lease && request_.is_write() && !shard_.fleet()->standing->leads()) [[unlikely]] {
        const Error error(Errc::unavailable, "the fleet may have a new leader");
        return end(LegOutcome::refused, nullptr, &error);
    }
    if (request_.flags.is_shared && request_.is_write() && !shard_.holds_share()) [[unlikely]] {
        const Error error(Errc::unavailable, "this proxy has not heard from the leader of its fleet");
        return end(LegOutcome::refused, nullptr, &error);
    }
    // The client has got its timeout, and may have truncated or dropped a table since.
    if (request_.subrequest && role_ == Role::primary && !request_.subrequest->deadline->is_armed()) [[unlikely]] {
        const Error error(Errc::unavailable, "the request timed out before this part was sent");
        return end(LegOutcome::refused, nullptr, &error);
    }
    auto to = placement();
    to.node = node;
    if (const auto submitted = shard_.pool(side_).submit(*this, to); !submitted)
        end(LegOutcome::refused, nullptr, &submitted.error());
}

cluster::Pool::Placement Leg::placement() const {
    const auto keyspace =
        state_.preparing ? std::string_view(state_.preparing->text->keyspace) : request_.required_keyspace();
    cluster::Pool::Placement to;
    to.group = request_.client->group(side_, role_, keyspace);
    if (request_.token) {
        const auto& part = request_.pieces.front().plan->parts.front();
        auto& table = part.place[static_cast<std::size_t>(side_)];
        if (!table) table = shard_.pool(side_).table(part.keyspace, part.table);
        to.table = table.get();
    }
    to.token = request_.token;
    return to;
}

void Leg::on_slow() {
    using First = cluster::Pool::First;
    if (!is_pending() || shard_.pool(side_).topology()->nodes.size() < 2) return;
    // A distant cluster is not slow, and neither is a large request.
    constexpr Nanos kPerByte(400);
    const auto patience = shard_.options().speculate_after + 2 * shard_.context().cluster(side_).round_trip() +
                          std::ssize(request_.frame) * kPerByte;
    if (Shard::here().now() - sent_at_ < patience) return;
    // This also makes the pool avoid the node, so every kind of request checks.
    const bool is_stalled = check_stall(patience);
    if (!has_other_in_flight()) {
        repeat(is_stalled ? First::gone : is_sent() ? First::slow : First::not_taken);
        return;
    }
    const bool is_other_stalled = state_.other->check_stall(patience);
    if (!is_sent() || state_.preparing) return;
    // The time doubles, so that a request that is slow by itself ends before its attempt is given up.
    if (Shard::here().now() - sent_at_ < (3 << (state_.repeats - 1)) * patience) return;
    if (is_stalled || is_other_stalled) {
        // The healthy coordinator may itself wait for the stalled node, so the attempt there makes room for a third.
        if (!is_other_stalled) turn_to_other();
        repeat(First::gone);
    } else if (request_.is_read() && shard_.pool(side_).has_silent_node(*placement().group)) {
        // Both coordinators may have asked only that node for the data. They choose anew for each attempt.
        repeat(First::slow);
    }
}

bool Leg::repeat(cluster::Pool::First first) {
    const int most_repeats = request_.is_read() && has_other_in_flight() ? 6 : 2;
    if (state_.repeats >= most_repeats || shard_.options().speculate_after == Nanos(0)) return false;
    auto& budget = shard_.speculation().budgets[static_cast<std::size_t>(side_)];
    const bool is_free = first == cluster::Pool::First::gone;
    if (!is_free && !budget.is_available(shard_.counters().requests)) return false;
    // No node has the request itself yet, so any kind may move.
    const bool is_unsent = is_pending() && (!is_sent() || state_.preparing);
    if (!is_unsent && state_.is_unrepeatable) return false;
    const auto node = shard_.pool(side_).second_node(placement(), awaited_node(), first);
    if (!node) return false;
    if (!is_unsent && (state_.effect || !is_repeatable(request_, shard_, side_))) {
        state_.is_unrepeatable = true;
        return false;
    }
    if (!is_free) budget.spend();
    ++shard_.counters().second_attempts;
    ++state_.repeats;
    state_.is_later_attempt = true;
    state_.ended_there = false;
    if (is_unsent) {
        cancel();
        state_.preparing.reset();
    } else if (is_sent()) {
        if (has_other_in_flight()) {
            note_failure(LegOutcome::unknown);
            drop_other();
        }
        if (!state_.other) state_.other = std::make_unique<OtherAttempt>(*this);
        swap_attempts(*state_.other);
    }
    send_next(&*node);
    return true;
}

void Leg::turn_to_other() {
    // An attempt that has not sent the request yet is given up, so OtherAttempt waits only for a final response.
    if (!is_sent() || state_.preparing) cancel();
    state_.preparing.reset();
    swap_attempts(*state_.other);
    state_.is_later_attempt = !state_.is_later_attempt;
    state_.ended_there = false;
}

void Leg::drop_other() {
    if (!has_other_in_flight()) return;
    if (request_.is_write()) shard_.speculation().abandoned.adopt(side_, *state_.other, count_open_attempt());
    state_.other->cancel();
}

const OpenAttempts& Leg::count_open_attempt() {
    if (!state_.open_attempts) state_.open_attempts = std::make_shared<int>(0);
    ++*state_.open_attempts;
    return state_.open_attempts;
}

void Leg::OtherAttempt::on_reply(const cql::FrameView& frame) {
    leg_.turn_to_other();
    leg_.on_reply(frame);
}

void Leg::OtherAttempt::on_failed(const Error& error, cluster::Applied applied) {
    leg_.turn_to_other();
    leg_.on_failed(error, applied);
}

void Leg::write_to(Bytes& out, std::int16_t stream) {
    if (state_.preparing) {
        cql::encode_prepare(out, {.version = request_.version, .stream = stream},
                            state_.preparing->text->text_for_clusters());
    } else if (state_.effect) [[unlikely]] {
        state_.effect->encode(out, {.version = request_.version, .stream = stream},
                              level_on(role_, request_, shard_.options()).value_or(cql::Consistency::local_quorum));
    } else {
        encode_request(shard_, request_, side_, role_, stream, out);
    }
}

void Leg::prefetch() const {
    constexpr std::size_t kCacheLine = 64;
    const auto* const first = static_cast<const char*>(footprint_.begin);
    std::size_t at = 0;
    for (; at < footprint_.bytes; at += kCacheLine) __builtin_prefetch(first + at, 1);
    if (!request_.flags.is_mirrored) return;
    for (; at < footprint_.mirrored_bytes; at += kCacheLine) __builtin_prefetch(first + at, 1);
}

void Leg::on_reply(const cql::FrameView& frame) {
    prefetch();
    if (state_.preparing) return on_prepared(frame);
    if (!frame.is_compressed()) {
        if (frame.header.opcode == cql::Opcode::result) return end(LegOutcome::ok, &frame, nullptr);
        if (frame.header.opcode == cql::Opcode::error) return on_error(frame);
    }
    const Error unexpected(Errc::malformed,
                           fmt::format("{} responded to a request with {}", penumbra::to_string(node()),
                                       cql::to_string(frame.header.opcode)));
    end(LegOutcome::unknown, nullptr, &unexpected);
}

void Leg::on_error(const cql::FrameView& frame) {
    if (cql::is_unprepared(frame) && state_.retries <= static_cast<int>(request_.pieces.size())) {
        // The node is new, has restarted, or has seen a schema change. It executed nothing.
        ++state_.retries;
        const auto error = cql::decode_error(frame);
        const auto* unprepared = error ? std::get_if<cql::Unprepared>(&error.value().detail) : nullptr;
        for (const auto& piece : request_.pieces) {
            if (!piece.prepared || !unprepared || !equal(piece.prepared->on_side(side_).id, unprepared->id)) continue;
            state_.preparing = piece.prepared;
            const auto responder = node();
            return submit(&responder);
        }
    }
    const auto code = cql::peek_error_code(frame);
    const auto meaning =
        code ? error_meaning(request_, code.value(), side_, ServerKinds::of(shard_)) : cql::WriteError{};
    state_.is_text_refused = meaning.again == cql::WriteError::Again::never;
    state_.ended_there = meaning.fate != cql::WriteError::Fate::under_way;
    const auto how = meaning.fate == cql::WriteError::Fate::refused ? LegOutcome::refused : LegOutcome::unknown;
    // A node that starts or shuts down gives these errors, and a driver would turn to the next one.
    if (code && (code.value() == cql::ErrorCode::overloaded || code.value() == cql::ErrorCode::is_bootstrapping)) {
        note_failure(how);
        if (!has_other_in_flight() && repeat(cluster::Pool::First::not_taken)) return;
    }
    end(how, &frame, nullptr);
}

void Leg::on_prepared(const cql::FrameView& frame) {
    const auto statement = std::exchange(state_.preparing, nullptr);
    if (frame.header.opcode == cql::Opcode::error) return on_prepare_error(statement, frame);
    const auto decoded = cql::decode_prepared(frame);
    if (!decoded) return end(LegOutcome::refused, nullptr, &decoded.error());
    const auto& prepared = decoded.value();
    auto& there = statement->on_side(side_);
    const auto columns = digest_of(prepared.result_metadata);
    const bool changed = !there.id.empty() && there.columns != columns;
    there.id.assign(prepared.id.begin(), prepared.id.end());
    there.columns = columns;
    if (const auto& id = prepared.result_metadata_id) there.result_metadata_id.assign(id->begin(), id->end());
    if (changed && role_ == Role::primary && request_.version < cql::ProtocolVersion::v5) {
        // The client would decode the new rows with the old columns. From v5 on, the rows announce the change.
        statement->columns_changed = true;
        return end_stale(statement, "the columns of its result have changed");
    }
    const auto responder = node();
    send_next(&responder);
}

void Leg::on_prepare_error(const PreparedPtr& statement, const cql::FrameView& frame) {
    const auto code = cql::peek_error_code(frame);
    state_.is_text_refused = code && error_meaning(request_, code.value(), side_, ServerKinds::of(shard_)).again ==
                                         cql::WriteError::Again::never;
    if (role_ == Role::primary && state_.is_text_refused) {
        const auto piece = std::ranges::find(request_.pieces, statement, &Piece::prepared);
        if (piece != request_.pieces.end() && piece->asked) {
            // The server refuses the proxy's form of the statement. It may accept the application's.
            piece->asked->keeps_its_words = true;
            return end_stale(piece->asked, "the statement has to be prepared again");
        }
        // The client prepares again and gets the server's reason, such as a dropped table. That would never end if
        // the other cluster answered its PREPARE.
        // New routes may have dropped the statement's plan.
        const auto plan = Statements::plan_of(*statement, shard_.router());
        if (side_ == routing::primary_of(preparing_phase(*plan, shard_)))
            return end_stale(statement, "the statement can no longer be prepared");
    }
    end(LegOutcome::refused, &frame, nullptr);
}

void Leg::on_failed(const Error& error, cluster::Applied applied) {
    const bool did_nothing = applied == cluster::Applied::no || state_.preparing;
    state_.preparing.reset();
    state_.ended_there = state_.is_text_refused = false;
    const auto how = did_nothing ? LegOutcome::refused : LegOutcome::unknown;
    const bool is_lost = !did_nothing && error.code != Errc::overloaded;
    // A driver would turn to the next node, but it sees only this proxy.
    const bool has_others = is_lost && shard_.pool(side_).topology()->nodes.size() > 1;
    if (has_others && request_.is_write()) {
        note_failure(how);
        shard_.context().abandoned_writes->lose(side_, node());
        count_open_attempt();
        if (!has_other_in_flight() && repeat(cluster::Pool::First::gone)) return;
    }
    const bool is_lost_read = has_others && request_.is_read();
    if (!(did_nothing || is_lost_read) || has_other_in_flight() || state_.retries++ >= 2)
        return end(how, nullptr, &error);
    if (applied != cluster::Applied::no && error.code != Errc::overloaded) {
        // The lost node may still count as up, because its other connections end a moment later.
        if (const auto other = shard_.pool(side_).second_node(placement(), node(), cluster::Pool::First::gone))
            return send_next(&*other);
    }
    send(side_);  // the pool picks a node that is up
}

void Leg::end_stale(const PreparedPtr& statement, std::string why) {
    state_.stale = statement;
    const Error error(Errc::server, std::move(why), static_cast<std::int32_t>(cql::ErrorCode::unprepared));
    end(LegOutcome::refused, nullptr, &error);
}

void Leg::end(LegOutcome how, const cql::FrameView* frame, const Error* error) {
    if (state_.repeats > 0) [[unlikely]]
        return end_attempt(how, frame, error);
    report(how, frame, error);
}

void Leg::note_failure(LegOutcome how) {
    if (how == LegOutcome::unknown && request_.is_write())
        state_.doubt = std::max(state_.doubt, state_.ended_there ? Doubt::applied : Doubt::under_way);
}

void Leg::end_attempt(LegOutcome how, const cql::FrameView* frame, const Error* error) {
    note_failure(how);
    const bool is_final = how == LegOutcome::ok || (request_.is_read() && (state_.is_text_refused || state_.stale));
    const bool goes_on = !is_final && has_other_in_flight();
    if (goes_on || state_.doubt != Doubt::none) {
        state_.is_text_refused = false;
        state_.stale.reset();
    }
    if (goes_on) return turn_to_other();
    drop_other();
    if (how == LegOutcome::ok) {
        if (state_.is_later_attempt) ++shard_.counters().second_attempts_won;
    } else if (state_.doubt != Doubt::none) {
        state_.ended_there = state_.doubt == Doubt::applied;
        if (how == LegOutcome::refused) {
            const Error unconfirmed(Errc::timeout, "one node refused the write, and another one did not confirm it");
            return report(LegOutcome::unknown, nullptr, &unconfirmed);
        }
    }
    report(how, frame, error);
}

void Leg::report(LegOutcome how, const cql::FrameView* frame, const Error* error) {
    state_.outcome = how;
    // A refusal without a response never left the proxy, so it does not measure the cluster.
    if (frame || how != LegOutcome::refused) record_time();
    if (role_ == Role::primary) {
        state_.acceptance = frame ? sync::Acceptance::of(*frame) : std::nullopt;
        listener_.on_primary_end(frame, error);
    } else {
        listener_.on_shadow_end(frame, error);
    }
}

void Leg::record_time() const {
    shard_.stats().answer_times.record(side_, Shard::here().now() - sent_at_);
}

}  // namespace penumbra::proxy
