#include "proxy/shadow_reads/shadow_reads.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cql/language/rewrite.h"
#include "cql/protocol/frame_edit.h"
#include "cql/protocol/response_peeks.h"
#include "cql/protocol/write_error.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/usage_report.h"
#include "proxy/shard/shard_services.h"
#include "sync/locks/live_traffic.h"
#include "sync/pending/range_orders.h"

namespace penumbra::proxy {

using routing::Side;

namespace {

using Replicas = ShadowReads::Replicas;

constexpr std::size_t kMostPartitions = 8;  // of one read: what else differs is found by later ones
constexpr int kLooks = 4;                   // rows that keep changing are left to verify
constexpr int kPrepares = 3;

/// The request with that cluster's id in it, and with the columns in its answer: what the values are is in their types.
Result<Bytes> request_for(const DrawnRead& read, BytesView id, Replicas replicas) {
    TRY(const auto frame, cql::view_frame(read.request, cql::Direction::request));
    cql::FrameEdit edit(frame);
    const auto edit_parameters = [&](const cql::ParametersView& parameters) {
        edit.ask_for_metadata(parameters);
        if (replicas == Replicas::majority && !cql::is_majority(parameters.consistency))
            edit.replace_consistency(parameters, cql::Consistency::local_quorum);
    };
    if (frame.header.opcode == cql::Opcode::execute) {
        TRY(const auto execute, cql::decode_execute(frame));
        edit.replace_id(execute, id);
        edit_parameters(execute.parameters);
    } else {
        TRY(const auto query, cql::decode_query(frame));
        edit_parameters(query.parameters);
    }
    Bytes out;
    edit.append_to(out);
    return out;
}

Likeness compare(BytesView one, BytesView other, RowOrder order) {
    const auto a = cql::view_frame(one, cql::Direction::response), b = cql::view_frame(other, cql::Direction::response);
    return a && b ? compare_answers(a.value(), b.value(), order) : Likeness::unknown;
}

/// What an application would be told of the statement itself.
bool is_refusal(cql::ErrorCode code) {
    return code == cql::ErrorCode::syntax_error || code == cql::ErrorCode::invalid ||
           code == cql::ErrorCode::unauthorized;
}

std::string shape_of(const DrawnRead& read) {
    if (read.prepared) return cql::shape(read.prepared->text->text());
    const auto frame = cql::view_frame(read.request, cql::Direction::request);
    const auto query = frame ? cql::decode_query(frame.value()) : Result<cql::QueryView>(fail(Errc::malformed, ""));
    return query ? cql::shape(query.value().query) : "";
}

}  // namespace

ShadowReads::ShadowReads(ShardServices& shard, ReadReports& reports, const ShadowReadOptions& options)
    : shard_(shard),
      reports_(reports),
      options_(options),
      breakers_{ShadowBreaker(options.breaker), ShadowBreaker(options.breaker)},
      random_(static_cast<std::uint64_t>(Shard::here().clock().wall_micros()) | 1) {}

bool ShadowReads::draws(std::uint32_t per_million) {
    // xorshift64: every read is as likely, whatever the rhythm in which an application asks.
    random_ ^= random_ << 13;
    random_ ^= random_ >> 7;
    random_ ^= random_ << 17;
    return random_ % 1'000'000 < per_million;
}

std::shared_ptr<DrawnRead> ShadowReads::begin(Side primary, std::size_t bytes) {
    if (stop_.requested()) return nullptr;
    auto& budget = shard_.memory();
    auto read = std::make_shared<DrawnRead>(budget);
    const auto refuse = [this](NotCompared why) {
        reports_.not_compared(why);
        return nullptr;
    };
    if (bytes > options_.largest_answer) return refuse(NotCompared::large);
    // The other answer is as long, and clients come first.
    if (under_way_ >= options_.at_once || budget.is_tight() || !read->memory.try_add(2 * bytes))
        return refuse(NotCompared::busy);
    if (!breakers_[static_cast<std::size_t>(routing::other(primary))].allows(Shard::here().now()))
        return refuse(NotCompared::cluster_away);
    read->primary = primary;
    return read;
}

void ShadowReads::compare(ReadPtr read) {
    ++under_way_;
    shard_.tasks().spawn(follow(this, std::move(read)));
}

void ShadowReads::stop() {
    stop_.request();
    for (const auto* outcome : waiting_)
        outcome->set({fail(Errc::shutting_down, "the proxy is shutting down"), cluster::Applied::unknown});
}

Task<void> ShadowReads::follow(ShadowReads* self, ReadPtr read) {
    const auto result = co_await self->judge(read);
    if (!self->stop_.requested()) self->reports_.ended(read->scopes, result);
    --self->under_way_;
}

Task<ReadResult> ShadowReads::judge(ReadPtr read) {
    const auto other = routing::other(read->primary);
    auto there = co_await ask(read, other, Replicas::as_asked);
    const auto failure = cluster::is_result(there.frame) ? std::nullopt : std::optional(why_no_rows(*read, there));
    auto& breaker = breakers_[static_cast<std::size_t>(other)];
    if (failure == ReadResult::unanswered) {
        breaker.failed(Shard::here().now());
    } else {
        breaker.answered();
    }
    // Of what was sent nowhere nobody knows how long it would have taken.
    if (!stop_.requested() && (there.frame || there.frame.error().code == Errc::timeout)) {
        reports_.answered(read->scopes, read->primary, read->asked, read->answered);
        reports_.answered(read->scopes, other, there.asked, there.answered);
    }
    if (failure) co_return *failure;
    if (read->answer.empty()) co_return ReadResult::unanswered;
    const auto likeness = proxy::compare(read->answer, there.frame.value(), read->order);
    if (likeness == Likeness::equal) co_return ReadResult::equal;
    if (likeness == Likeness::unknown || looks_ >= options_.looks_at_once) co_return ReadResult::undecided;
    ++looks_;
    auto looking = look_again(read, read->answer, std::move(there.frame.value()));
    const auto result = co_await std::move(looking);
    --looks_;
    co_return result;
}

Task<ReadResult> ShadowReads::look_again(ReadPtr read, Bytes here, Bytes there) {
    for (int look = 0; look < kLooks; ++look) {
        co_await sleep(options_.before_second_look, &stop_);
        const bool arrived = co_await all_arrived(read);
        if (!arrived) co_return ReadResult::undecided;
        auto shadow = co_await ask(read, routing::other(read->primary), Replicas::majority);
        auto primary = co_await ask(read, read->primary, Replicas::majority);
        if (!cluster::is_result(shadow.frame) || !cluster::is_result(primary.frame)) co_return ReadResult::unanswered;
        if (proxy::compare(primary.frame.value(), shadow.frame.value(), read->order) == Likeness::equal)
            co_return ReadResult::late;
        // What the primary had at the last look has arrived since. If neither cluster has changed, it is not pending.
        const bool stood_still = proxy::compare(here, primary.frame.value(), read->order) == Likeness::equal &&
                                 proxy::compare(there, shadow.frame.value(), read->order) == Likeness::equal;
        here = std::move(primary.frame.value());
        there = std::move(shadow.frame.value());
        if (!stood_still) continue;
        auto judging = judge_rows(read, std::move(here), std::move(there));
        co_return co_await std::move(judging);
    }
    co_return ReadResult::undecided;
}

Task<ReadResult> ShadowReads::judge_rows(ReadPtr read, Bytes here, Bytes there) {
    if (!reports_.are_copied(read->scopes)) co_return ReadResult::undecided;  // cancelled or completed meanwhile
    std::vector<Bytes> partitions;
    if (!read->partition.empty()) {
        partitions.push_back(read->partition);
    } else if (read->shows_keys) {
        const auto& part = read->plan->parts.front();
        const auto* table = read->plan->router->schema()->table(part.keyspace, part.table);
        partitions =
            partitions_that_differ(cql::view_frame(here, cql::Direction::response).value(),
                                   cql::view_frame(there, cql::Direction::response).value(), *table, kMostPartitions);
    }
    if (partitions.empty()) {
        tell(different_log_,
             "a shadow read found rows that differ between the clusters; run `penumbra verify` to find them", *read);
        co_return ReadResult::different;
    }
    auto& samples = *shard_.context().write_samples;
    const auto& part = read->plan->parts.front();
    const auto verdict = std::make_shared<sync::ReadVerdict>();
    for (const auto scope : read->scopes) {
        for (const auto& partition : partitions) {
            samples.add({.scope = scope,
                         .primary = read->primary,
                         .row = {part.keyspace, part.table, partition},
                         .taken_at = Shard::here().now(),
                         .of_read = verdict});
        }
    }
    co_await samples.await_compared(Deadline::in(Shard::here().clock(), options_.patience), &stop_);
    if (verdict->resynced > 0) {
        tell(different_log_, "a shadow read found rows that differ between the clusters; they will be resynced", *read);
        co_await all_arrived(read);
        co_return ReadResult::different;
    }
    if (verdict->equal < read->scopes.size() * partitions.size()) co_return ReadResult::undecided;
    tell(unlike_log_, "the clusters return different results for a statement although its rows are equal", *read);
    co_return ReadResult::unlike;
}

Task<bool> ShadowReads::all_arrived(ReadPtr read) {
    const auto& clock = Shard::here().clock();
    const auto by = Deadline::in(clock, options_.patience);
    auto& context = shard_.context();
    for (const auto scope : read->scopes) {
        const auto settled = co_await context.live->settle(scope, nullptr, by);
        if (!settled) co_return false;
    }
    // What has just ended may be owed since.
    const auto noted = clock.wall_micros();
    const auto other = static_cast<std::uint8_t>(routing::other(read->primary));
    const auto has_arrived = [&] {
        return std::ranges::none_of(read->scopes, [&](const routing::ScopeId scope) {
            const auto oldest = context.journal->owed_of(other, scope.value()).oldest_waiting_at;
            return (oldest != 0 && oldest <= noted) || context.range_orders->unwritten(other, scope) > 0;
        });
    };
    const bool in_time = co_await context.journal->changed().wait_until(by, has_arrived, &stop_);
    co_return in_time && !stop_.requested();
}

Task<ShadowReads::Answered> ShadowReads::ask(ReadPtr read, Side side, Replicas replicas) {
    const auto by = Deadline::in(Shard::here().clock(), shard_.options().shadow_timeout);
    std::optional<Endpoint> node;
    const auto now = Shard::here().now();
    Answered answered{fail(Errc::unavailable, "the statement is not prepared on any node"), now, now};
    for (int attempt = 0; attempt < kPrepares; ++attempt) {
        Bytes id;
        if (read->prepared) {
            const auto& text = *read->prepared->text;
            auto prepared = co_await shard_.session(side).prepare(text.text_for_clusters(), text.keyspace, node, by);
            if (!prepared) {
                answered.frame = fail(std::move(prepared.error()));
                co_return answered;
            }
            id = std::move(prepared.value());
        }
        auto frame = request_for(*read, id, replicas);
        if (!frame) {
            answered.frame = fail(std::move(frame.error()));
            co_return answered;
        }
        cluster::CallRequest request(std::move(frame.value()));
        answered.asked = Shard::here().now();
        auto sent = co_await send(&request, read, side, node);
        answered.answered = Shard::here().now();
        answered.frame = std::move(sent);
        if (!answered.frame) break;
        const auto reply = cql::view_frame(answered.frame.value(), cql::Direction::response);
        if (!reply || !cql::is_unprepared(reply.value())) break;
        node = request.node();
    }
    co_return answered;
}

Task<Result<Bytes>> ShadowReads::send(cluster::CallRequest* request, ReadPtr read, Side side,
                                      std::optional<Endpoint> node) {
    if (stop_.requested()) co_return fail(Errc::shutting_down, "the proxy is shutting down");
    cluster::Pool::Placement to;
    to.group = read->groups[static_cast<std::size_t>(side)].get();
    to.token = read->token;
    to.node = node ? &*node : nullptr;
    if (read->token) {
        const auto& part = read->plan->parts.front();
        auto& place = part.place[static_cast<std::size_t>(side)];
        if (!place) place = shard_.pool(side).table(part.keyspace, part.table);
        to.table = place.get();
    }
    CO_TRY(shard_.pool(side).submit(*request, to));
    const auto outcome = request->outcome();
    waiting_.insert(&outcome);
    const auto timer = Shard::here().call_in(shard_.options().shadow_timeout, [outcome, side] {
        outcome.set(
            {fail(Errc::timeout, fmt::format("the {} cluster did not respond in time", routing::to_string(side))),
             cluster::Applied::unknown});
    });
    auto result = co_await outcome;
    Shard::here().cancel(timer);
    waiting_.erase(&outcome);
    co_return std::move(result.frame);
}

ReadResult ShadowReads::why_no_rows(const DrawnRead& read, const Answered& answered) {
    std::string why;
    std::optional<cql::ErrorCode> code;
    if (!answered.frame) {
        why = answered.frame.error().what;
        if (answered.frame.error().code == Errc::server)
            code = static_cast<cql::ErrorCode>(answered.frame.error().detail);
    } else if (const auto frame = cql::view_frame(answered.frame.value(), cql::Direction::response)) {
        if (const auto error = cql::decode_error(frame.value())) {
            why = error.value().message;
            code = error.value().code;
        }
    }
    if (!code || !is_refusal(*code)) return ReadResult::unanswered;
    tell(refused_log_, "the shadow refuses a read statement; after a switch, clients will get this error", read);
    shard_.context().refused_texts->add(read.scopes, routing::other(read.primary), shape_of(read), why,
                                        Shard::here().clock().wall_micros());
    const bool is_forbidden = code == cql::ErrorCode::unauthorized;
    // The permissions of Penumbra's own user say nothing about the client's.
    if (!is_forbidden || shard_.options().logins.shadow == LoginPolicy::Shadow::client) {
        const auto kind = is_forbidden ? Incident::Kind::forbidden : Incident::Kind::refused;
        report_refusal(*shard_.context().usage, *read.plan,
                       {kind, routing::other(read.primary), 0, {}, shape_of(read), why, Shard::here().now()});
    }
    return ReadResult::refused;
}

void ShadowReads::tell(LogLimit& limit, std::string_view sentence, const DrawnRead& read) {
    if (const auto log = log_.limited(limit, Shard::here().now()))
        log.warn(sentence, {kv("statement", shape_of(read))});
}

}  // namespace penumbra::proxy
