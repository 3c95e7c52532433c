#include "proxy/mirror/conditional_write.h"

#include "proxy/request/write_order.h"
#include "proxy/shard/shard_services.h"
#include "sync/io/requester.h"

namespace penumbra::proxy {

namespace {

PartitionOrder::Key order_key_of(const ClientRequest& request) {
    const auto& part = request.pieces.front().plan->parts.front();
    return {std::hash<std::string>()(part.keyspace) * 31 + std::hash<std::string>()(part.table), *request.token};
}

}  // namespace

ConditionalWrite::ConditionalWrite(ShardServices& shard, const ClientRequest& request)
    : shard_(shard), request_(request), order_(shard.context().partition_order), key_(order_key_of(request)) {}

bool ConditionalWrite::take_turn(Job granted) {
    const bool has_turn = order_->acquire(key_, [self = shared_from_this(), granted = std::move(granted)]() mutable {
        if (self->state_ == State::over) return self->order_->release(self->key_);
        self->state_ = State::has_turn;
        granted();
    });
    if (has_turn) state_ = State::has_turn;
    return has_turn;
}

void ConditionalWrite::date_before_paxos() {
    const auto primary = routing::primary_of(request_.phase);
    const auto resolution = ballot_resolution(shard_, primary).count();
    before_paxos_ = shard_.timestamps(primary).next() / resolution * resolution;
}

void ConditionalWrite::pass_turn() {
    if (std::exchange(state_, State::over) == State::has_turn) order_->release(key_);
}

void ConditionalWrite::end_turn(std::optional<std::int64_t> ballot) {
    if (state_ != State::has_turn) return;
    const auto now = shard_.timestamps(routing::primary_of(request_.phase)).next();
    effect_timestamp_ = order_->raise(key_.token, ballot.value_or(before_paxos_.value_or(now)));
    pass_turn();
}

void ConditionalWrite::forfeit_turn() {
    is_ordered_ = false;
    before_paxos_.reset();
    end_turn();
}

void ConditionalWrite::cancel() {
    copy_ended_ = nullptr;
    pass_turn();
}

void ConditionalWrite::copy(RowCopy row, routing::Side primary, Levels levels, std::function<void(LegOutcome)> ended) {
    copy_ended_ = std::move(ended);
    shard_.tasks().spawn(run_copy(shared_from_this(), std::move(row), primary, std::move(levels)));
}

void ConditionalWrite::abort_copy() {
    end_copy(is_sent_ ? LegOutcome::unknown : LegOutcome::refused);
}

void ConditionalWrite::end_copy(LegOutcome outcome) {
    end_turn();
    if (const auto ended = std::exchange(copy_ended_, nullptr)) ended(outcome);
}

Task<void> ConditionalWrite::run_copy(std::shared_ptr<ConditionalWrite> self, RowCopy row, routing::Side primary,
                                      Levels levels) {
    constexpr std::int64_t kMaxSkew = Micros(Seconds(1)).count();
    auto& shard = self->shard_;
    const auto shadow = routing::other(primary);
    const auto soon = [&shard] { return Deadline{Shard::here().now() + shard.options().shadow_timeout}; };
    auto ballot = co_await row.read(&shard.session(primary), levels.read, soon());
    if (!self->is_copying()) co_return;
    // A cell from the future is a client's, and hides this write.
    if (ballot && *ballot > shard.timestamps(primary).next() + kMaxSkew) ballot.reset();
    // A write that only removes elements leaves older timestamps.
    if (row.is_for_list() && ballot < self->before_paxos_) ballot.reset();
    self->end_turn(ballot);
    // Below the floor, a pending effect or a repair could win over the copy.
    if (row.is_for_list() || ballot != self->effect_timestamp_ || !shard.breaker(shadow).allows(Shard::here().now())) {
        self->end_copy(LegOutcome::refused);
        co_return;
    }
    self->is_sent_ = true;
    ++shard.counters().shadow_writes;
    const auto written = co_await row.write(&shard.session(shadow), levels.write, soon());
    const bool is_unwell = !written && sync::classify(written.error()) == sync::Failure::passing;
    if (is_unwell) {
        shard.breaker(shadow).failed(Shard::here().now());
    } else {
        shard.breaker(shadow).answered();
    }
    if (written) {
        self->end_copy(LegOutcome::ok);
        co_return;
    }
    ++shard.counters().shadow_failures;
    const bool may_arrive = sync::is_late(written.error()) || written.error().code == Errc::closed;
    self->end_copy(may_arrive ? LegOutcome::unknown : LegOutcome::refused);
}

}  // namespace penumbra::proxy
