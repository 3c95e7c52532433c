#include "member/share_holder.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/capacities.h"
#include "member/calls.h"

namespace penumbra::member {

using routing::ScopeId;

namespace {

/// A stalled cluster keeps many writes open, and the leader waits for the oldest anyway.
void keep_oldest_writes(ShareReport& report) {
    const auto most = capacities().reported_writes;
    auto& open = report.use.open;
    std::ranges::sort(open, {}, &proxy::SharedWrite::began);
    if (open.size() <= most) return;
    count_exceeded(Capacity::reported_writes);
    report.omitted_since = open[most].began;
    open.resize(most);
}

/// The follow-ups go to the leader oldest first, so later ones do not keep an earlier write open.
SteadyTime handed_over_at(const Backlog& backlog, const journal::Journal& journal, const Clock& clock) {
    const auto now = clock.now();
    if (backlog.is_empty()) return now;
    // A spilled follow-up may be older than those in memory.
    if (journal.resident_entries() < journal.owed_entries()) return {};
    std::optional<std::int64_t> oldest;
    for (const auto side : routing::kSides) {
        for (const auto& entry : journal.owed(sync::follow_up_stream(side), 1))
            oldest = std::min(oldest.value_or(INT64_MAX), entry.appended_at);
    }
    const auto age = oldest ? clock.wall_micros() - *oldest : -1;
    return age >= 0 ? now - Micros(age) : SteadyTime();
}

}  // namespace

Task<Result<std::string>> ShareHolder::answer(fleet::MemberId from, Bytes bytes) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "a proxy is stopping");
    CO_TRY(const auto call, decode_share_call(bytes));
    const auto& record = membership_.member().record();
    if (call.term != record.term || from != record.leader || (call.term == term_ && call.number <= number_))
        co_return fail(Errc::conflict, "the leader has changed");
    ShareReport report;
    report.has_echo = call.term == term_ && call.echo == number_ && reported_at_;
    report.routed = membership_.routed_epoch();
    const bool is_new_term = std::exchange(term_, call.term) != call.term;
    if (is_new_term) counted_.reset();
    number_ = call.number;
    if (call.share) share_ = call.share;
    for (const auto shape : call.differing) context_.write_samples->mark_differing(shape);

    const auto& clock = Shard::here().clock();
    proxy::ShareRenewal renewal{share_, {}, call.floor, handed_over_at(backlog_, *context_.journal, clock)};
    if (report.has_echo && call.is_granted) renewal.until = *reported_at_ + fleet::kLease;
    reported_at_.reset();
    has_lost_writes_ &= !report.has_echo;
    has_returned_ &= share_->writable.empty();
    auto renewing = proxy_.renew_share(std::move(renewal));
    report.use = co_await std::move(renewing);
    report.at = clock.now();
    report.use.has_lost_writes = has_lost_writes_ |= report.use.has_lost_writes;
    is_wanted_changed_ |= !report.has_echo || has_lost_writes_;
    // A new leader scans those tables anyway.
    if (report.has_echo || is_new_term) cell_removals_.clear();
    cell_removals_.insert(cell_removals_.end(), report.use.cell_removals.begin(), report.use.cell_removals.end());
    report.use.cell_removals = cell_removals_;
    report.client_lead = context_.floors->lead(clock.wall_micros());
    report.wanted = update_wanted(report.use);
    keep_oldest_writes(report);
    if (call.slow_after) report.counts = co_await take_counts(*call.slow_after);
    if (call.term != term_ || call.number != number_) co_return fail(Errc::conflict, "a later call has come");
    reported_at_ = membership_.standing()->now();
    has_returned_ = share_->writable.empty() && report.use.open.empty() && used_at_.empty();
    reported_.notify();
    co_return encode(report);
}

std::optional<proxy::ShareIds> ShareHolder::update_wanted(const proxy::ShareUse& use) {
    const auto now = Shard::here().now();
    const auto touch = [this, now](ScopeId id) {
        if (const auto found = used_at_.find(id); found != used_at_.end()) found->second = now;
    };
    for (const auto& write : use.ended) {
        touch(write.scope);
        touch(sync::AnnouncedTables::id_of_open(write.table));
    }
    if (now >= swept_at_ + Seconds(1)) {
        swept_at_ = now;
        // The time grows with the ids, so that at most 50 a second have to be granted again.
        const auto idle = Seconds(10) + Millis(20) * static_cast<std::int64_t>(used_at_.size());
        is_wanted_changed_ |= std::erase_if(used_at_, [&](const auto& one) { return now >= one.second + idle; }) > 0;
    }
    if (!std::exchange(is_wanted_changed_, false)) return std::nullopt;
    proxy::ShareIds wanted;
    for (const auto& [id, at] : used_at_) wanted.insert(wanted.end(), id);
    return wanted;
}

Task<proxy::FleetCounts> ShareHolder::take_counts(Nanos slow_after) {
    const auto counts = co_await proxy_.own_counts(slow_after);
    const auto before = std::exchange(counted_, counts);
    co_return before ? counts.since(*before) : proxy::FleetCounts();
}

void ShareHolder::want(ScopeId id) {
    if (is_leaving_ || !used_at_.insert_or_assign(id, Shard::here().now()).second) return;
    has_returned_ = false;
    request_call();
}

void ShareHolder::decline() {
    is_leaving_ = true;
    if (!std::exchange(used_at_, {}).empty()) request_call();
}

void ShareHolder::request_call() {
    const bool is_requested = std::exchange(is_wanted_changed_, true);
    if (!is_requested && !gate_.is_closed() && !std::exchange(is_requesting_, true)) gate_.spawn(send_request());
}

Task<void> ShareHolder::send_request() {
    // The leader calls within a beat anyway.
    auto calling = membership_.links().call(membership_.member().record().leader, copy_of(bytes_of(kShareRequest)));
    std::ignore = co_await std::move(calling);
    is_requesting_ = false;
}

Task<void> ShareHolder::stop() {
    gate_.close();
    co_await gate_.drained();
}

}  // namespace penumbra::member
