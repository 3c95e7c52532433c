#include "sync/pending/follow_ups.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/capacities.h"
#include "base/inject.h"
#include "runtime/async.h"

namespace penumbra::sync {

FollowUpTerms FollowUps::terms(Nanos longer) const {
    const auto in = [now = Shard::here().clock().wall_micros()](Nanos time) {
        return now + std::chrono::duration_cast<Micros>(time).count();
    };
    return {in(window_ + longer), in(kPatience + longer)};
}

std::optional<FollowUpTerms> FollowUps::expiry_terms(routing::Side shadow, routing::ScopeId scope) const {
    if (journal_.bytes_on_disk() >= max_journal_bytes_) {
        count_exceeded(Capacity::journal_bytes);
        return std::nullopt;
    }
    const auto stream = follow_up_stream(shadow);
    const auto most = std::max<std::size_t>(capacities().follow_ups / 4, 1);
    auto once = terms();
    once.give_up_at = once.not_before;
    // Past their part of the memory, they may spill, and nothing waits for them.
    once.is_unawaited = journal_.owed_of(stream, scope.value()).entries >= most ||
                        journal_.offered_since(stream, UINT64_MAX).released >= most;
    return once;
}

void FollowUps::append(routing::Side shadow, routing::ScopeId scope, const FollowUpTerms& terms, BytesView resync,
                       std::move_only_function<void(bool)> done) {
    const auto head = terms.encode();
    store(shadow, scope, {head, resync}, std::move(done));
}

void FollowUps::store(routing::Side shadow, routing::ScopeId scope, journal::Payload payload,
                      std::move_only_function<void(bool)> done, std::optional<std::int64_t> appended_at) {
    auto respond = [this, scope, done = std::move(done)](const Result<journal::EntryId>& entry) mutable {
        on_appended(scope, entry);
        if (done) done(entry.has_value());
    };
    if (journal_.bytes_on_disk() < max_journal_bytes_) {
        journal_.append(follow_up_stream(shadow), scope.value(), payload, std::move(respond),
                        journal::Journal::Stays::until_settled, appended_at);
        return;
    }
    const Result<journal::EntryId> refused = fail(Errc::overloaded, "the journal is full");
    on_appended(scope, refused);  // At once, because the write may end before `done` runs.
    Shard::here().post([respond = std::move(respond), refused]() mutable { respond(refused); });
}

void FollowUps::append(routing::Side shadow, routing::ScopeId scope, const FollowUpTerms& terms, const Rows& rows,
                       std::move_only_function<void(bool)> done) {
    Bytes resync;
    encode_owed_resync(rows, resync);
    append(shadow, scope, terms, BytesView(resync), std::move(done));
}

Task<void> FollowUps::add(routing::Side shadow, routing::ScopeId scope, FollowUpTerms terms, Rows rows,
                          Footprint footprint) {
    auto payload = terms.encode();
    footprint.append_to(payload);
    encode_owed_resync(rows, payload);
    const journal::EntryInfo entry{{}, follow_up_stream(shadow), scope.value(), Shard::here().clock().wall_micros()};
    co_await adopt(entry, payload);
}

Task<void> FollowUps::adopt(journal::EntryInfo entry, BytesView payload) {
    const OneShot<Unit> responded;
    const auto respond = [responded](bool /*is_stored*/) { responded.set(Unit{}); };
    store(side_of_stream(entry.stream), routing::ScopeId(entry.scope), payload, respond, entry.appended_at);
    co_await responded;
}

void FollowUps::on_appended(routing::ScopeId scope, const Result<journal::EntryId>& entry) {
    const std::lock_guard lock(mutex_);
    if (entry && !is_stopped_) journal_.release(entry.value());
    if (entry || !lost_.insert(scope).second) return;
    lost_changed_.notify();
    log_.warn("the journal lacks the follow-up of a write that timed out; a verify replaces it",
              {kv("error", entry.error())});
}

void FollowUps::lose(const journal::EntryInfo& entry, const Error& error) {
    on_appended(routing::ScopeId(entry.scope), fail(error));
    journal_.discard(entry);
}

std::set<routing::ScopeId> FollowUps::take_lost() {
    const std::lock_guard lock(mutex_);
    return std::exchange(lost_, {});
}

std::optional<Nanos> FollowUps::uncertain_for(routing::ScopeId scope) {
    if (const std::lock_guard lock(mutex_); lost_.contains(scope)) return window_;
    const auto now = Shard::here().clock().now();
    std::optional<Nanos> longest;
    for (const auto side : routing::kSides) {
        const auto open = rows_.follow_ups(side, scope);
        if (open.has_others) return window_;
        for (const auto& item : open.known) {
            if (!item.terms.is_unawaited) longest = std::max(longest.value_or(Nanos(0)), item.due - now);
        }
    }
    return longest;
}

/// A resync before the batch would undo the shadow's part, at timestamps that the batch cannot beat.
FollowUps::Batch FollowUps::batch_before(routing::Side shadow, const Item& follow_up) {
    if (follow_up.scope() == routing::kDefaultScope) return Batch::none;
    const auto now = Shard::here().clock().wall_micros();
    const auto is_waiting = [&](const Item& batch) {
        return batch.has_list_elements && Micros(now - batch.entry.appended_at) < window_;
    };
    const auto& row = follow_up.rows.front();
    // The source gets a batch first, so a target that is its shadow has no part of its own until the replay begins. The
    // resync of a late list write overwrites that list, and would hide the batch's elements too.
    const bool follows_source =
        shadow == routing::Side::target && !rows_.late_list_write(shadow, follow_up.scope(), row);
    const bool is_harmless =
        (follows_source || follow_up.terms.is_confirmed) && side_of_stream(follow_up.entry.stream) == shadow;
    if (!is_harmless && rows_.has_batch(row, is_waiting)) return Batch::waiting;
    return rows_.has_batch(row, std::not_fn(is_waiting)) ? Batch::running : Batch::none;
}

std::optional<Nanos> FollowUps::delays_switch_for(routing::ScopeId scope) {
    if (const std::lock_guard lock(mutex_); lost_.contains(scope)) return window_;
    const auto now = Shard::here().clock().now();
    std::optional<Nanos> longest;
    for (const auto side : routing::kSides) {
        const auto open = rows_.follow_ups(side, scope);
        if (open.has_spilled) return window_;
        for (const auto& item : open.known) {
            if (item.terms.is_unawaited) continue;
            // A range takes too long for a hold. A write that the primary has refused must not reach the next one.
            if (item.is_range() || item.terms.is_refused || INJECT("sync.switch_awaits_follow_ups"))
                longest = std::max(longest.value_or(Nanos(0)), item.due - now);
        }
    }
    return longest;
}

std::optional<Nanos> FollowUps::batch_delay(routing::Side shadow, routing::ScopeId scope) {
    std::optional<Nanos> longest;
    if (journal_.owed_of(write_stream(routing::Side::target), routing::kDefaultScope.value()).entries == 0)
        return longest;
    const auto now = Shard::here().clock().now();
    for (const auto side : routing::kSides) {
        for (const auto& item : rows_.follow_ups(side, scope).known) {
            const auto batch = item.terms.is_unawaited ? Batch::none : batch_before(shadow, item);
            // A batch is older than its own follow-ups.
            const auto left = batch == Batch::waiting ? item.due - now : Nanos(0);
            if (batch != Batch::none) longest = std::max(longest.value_or(Nanos(0)), left);
        }
    }
    return longest;
}

std::set<Rows> FollowUps::late_rows(routing::Side shadow, routing::ScopeId scope) {
    std::set<Rows> rows;
    std::vector<Rows> of_batches;
    for (const auto side : routing::kSides) {
        for (const auto& item : rows_.follow_ups(side, scope).known) {
            if (item.is_range() || item.terms.is_unawaited) continue;
            if (batch_before(shadow, item) == Batch::none) {
                rows.insert(item.rows.front());
            } else {
                of_batches.push_back(item.rows.front());
            }
        }
    }
    for (const auto& held : of_batches)
        std::erase_if(rows, [&held](const Rows& one) { return have_common_rows(one, held); });
    return rows;
}

Task<Status> FollowUps::resync_now(routing::Side shadow, routing::ScopeId scope, std::set<Rows> late) {
    for (const auto side : routing::kSides) {
        if (journal_.spilled(follow_up_stream(side), scope.value()).tagged)
            co_return fail(Errc::overloaded, "too many writes have timed out");
    }
    std::vector<Task<Result<journal::EntryId>>> appends;
    appends.reserve(late.size());
    // The follow-ups explain what their writes can have done. These requests must not explain a loss beyond that.
    for (const auto& rows : late)
        appends.push_back(append_resync(&journal_, write_stream(shadow), scope.value(), rows, {0, 0, false}));
    auto appended = co_await when_all(std::move(appends));
    for (auto& one : appended) {
        CO_TRY(std::move(one));
    }
    co_return ok();
}

void FollowUps::expect_unshadowed() {
    // One entry stands for the timeouts of this long, so a stalled cluster costs few journal writes.
    const auto period = window_ / 16;
    const auto until = Shard::here().clock().now() + window_;
    {
        const std::lock_guard lock(mutex_);
        if (until <= unshadowed_until_ || is_stopped_) return;
        unshadowed_until_ = until + period;
    }
    append(routing::Side::target, kUnshadowed, terms(period), Rows());
}

std::optional<Nanos> FollowUps::unshadowed_for() {
    const auto open = rows_.follow_ups(routing::Side::target, kUnshadowed);
    const auto now = Shard::here().clock().now();
    const std::lock_guard lock(mutex_);
    auto until = open.has_spilled ? std::max(unshadowed_until_, now + window_) : unshadowed_until_;
    for (const auto& item : open.known) until = std::max(until, item.due);
    return now < until ? std::optional(until - now) : std::nullopt;
}

void FollowUps::stop() {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
}

}  // namespace penumbra::sync
