#include "member/share_giver.h"

#include <algorithm>
#include <array>
#include <utility>

#include "proxy/mirror/write_reports.h"
#include "schema/default_ttl_changes.h"

namespace penumbra::member {

using fleet::MemberId;
using proxy::lease_clock;
using routing::ScopeId;

namespace {

/// The waits of this time share one call.
constexpr Nanos kShortestPause = Millis(5);
constexpr Nanos kPauseAfterFailure = Millis(100);
constexpr Nanos kCountEvery = Seconds(1);
/// Holds of a table come in series, and each recall takes a round trip.
constexpr Nanos kTableLinger = Seconds(2);

}  // namespace

bool has_pending_default_ttl(const schema::OwedSchema& owed) {
    return std::ranges::any_of(routing::kSides, [&owed](routing::Side side) {
        return std::ranges::any_of(owed.list(side), [](const schema::OwedSchemaChange& change) {
            return change.state != schema::OwedSchemaChange::State::refused && schema::changes_default_ttl(change);
        });
    });
}

ShareGiver::ShareGiver(Membership& membership, proxy::Proxy& proxy, proxy::ProxyContext& context, Workflow workflow)
    : membership_(membership),
      proxy_(proxy),
      context_(context),
      workflow_(std::move(workflow)),
      control_(Shard::here()),
      ring_(context.recent_writes->ring_of_followers()) {}

Task<void> ShareGiver::stop() {
    gate_.close();
    stop_.request();
    for (auto& channel : channels_) channel.close();
    co_await gate_.drained();
}

Task<void> ShareGiver::run() {
    while (!stop_.requested()) {
        const auto seen = membership_.changed().version();
        follow_record();
        co_await doubt_losses();
        co_await membership_.changed().wait(seen, Deadline::never(), &stop_);
    }
}

void ShareGiver::follow_record() {
    const auto& member = membership_.member();
    const auto& record = member.record();
    const auto term = member.is_leader() ? record.term : fleet::Term(0);
    const auto followers = member.is_leader() ? membership_.followers() : std::set<MemberId>();
    const auto now = lease_clock();
    const bool is_new_term = term != table_.term();
    if (is_new_term) {
        fleet::Scopes inherited;
        if (member.is_leader() && !record.journals.empty()) inherited = record.journals.rbegin()->second.scopes;
        // This proxy's own writes are in its gates or in its journal.
        inherited.erase(ShareTable::id_of(member.self()));
        table_.begin_term(term, record.epoch, followers, inherited, now);
        changed_.notify();
    }
    if (member.standing(now).leads(now)) table_.hold_lease(now);
    for (const auto id : followers) {
        if ((table_.add(id) || is_new_term) && !gate_.is_closed()) gate_.spawn(serve(id, term));
    }
}

fleet::Scopes ShareGiver::announced() {
    follow_record();
    return table_.announced();
}

Task<void> ShareGiver::doubt_losses() {
    auto& losses = table_.losses();
    const auto is_over = [](const ShareTable::Loss& loss) { return loss.is_doubted && lease_clock() >= loss.calm_at; };
    if (std::erase_if(losses, is_over) > 0) changed_.notify();
    const auto loss = std::ranges::find(losses, false, &ShareTable::Loss::is_doubted);
    if (loss == losses.end() || !workflow_.is_running()) co_return;
    const auto term = table_.term();
    auto doubting = workflow_.doubt(loss->ids);
    const auto stored = co_await std::move(doubting);
    // The book reports a store that fails, and the next beat brings another attempt.
    if (!stored || table_.term() != term) co_return;
    loss->is_doubted = true;
    log_.warn("a follower was lost while it was writing; the tables that it wrote will be verified");
}

// ---- calls

std::int64_t ShareGiver::highest_floor() const {
    return context_.floors->highest(shadowed_since_, control_.clock().wall_micros());
}

/// A follower does not know these tables. It would send a DELETE to the shadow before the primary has accepted it.
void ShareGiver::find_guessed_tables() {
    const std::pair now(context_.observations->version(), proxy_.router());
    if (std::exchange(guessed_as_of_, now) == now) return;
    guessed_tables_.clear();
    for (const auto& [one, at] : context_.observations->all()) {
        const auto phase = now.second->of_scope(one.scope).route.phase;
        const auto is_on = [&](routing::Side side) { return one.kind == sync::Observation::guessed_markers_on(side); };
        // Past the capacity, the default scope stands for all.
        if (one.scope == routing::kDefaultScope ? std::ranges::any_of(routing::kSides, is_on)
                                                : routing::is_shadowed(phase) && is_on(routing::primary_of(phase)))
            guessed_tables_.insert(sync::AnnouncedTables::id_of_open(sync::table_key(one.keyspace, one.table)));
    }
}

ShareTable::Facts ShareGiver::facts(MemberId follower) const {
    const auto& member = membership_.member();
    const auto& members = member.record().members;
    ShareTable::Facts made;
    // A follower may not know yet which rows are closed.
    const auto router = proxy_.router();
    const auto& closures = router->closures();
    made.may_grant = membership_.leads() && workflow_.is_running() && members.contains(follower) &&
                     closures.unconfirmed.empty() &&
                     std::ranges::all_of(closures.tables, &routing::ClosedTable::is_from_record);
    made.may_write = !has_pending_default_ttl(*context_.owed_schema);
    made.is_announced = [this, &member](ScopeId id) { return member.may_write(id) && !guessed_tables_.contains(id); };
    made.highest_floor = highest_floor();
    made.wall_micros = control_.clock().wall_micros();
    return made;
}

Task<Result<ShareReport>> ShareGiver::call(MemberId follower, Links::Channel* channel,
                                           std::optional<Nanos> slow_after) {
    find_guessed_tables();
    auto next = table_.next_call(follower, facts(follower), lease_clock());
    next.differing = context_.write_samples->differing();
    next.slow_after = slow_after;
    if (!membership_.links().peers().contains(follower)) co_return fail(Errc::unavailable, "the follower is silent");
    auto calling = membership_.links().call_over(channel, follower, encode(next));
    AWAIT_VALUE(const auto reply, std::move(calling));
    co_return decode_share_report(bytes_of(reply));
}

Task<void> ShareGiver::serve(MemberId follower, fleet::Term term) {
    const auto channel = channels_.emplace(channels_.end());
    const auto& clock = control_.clock();
    const auto goes_on = [&] { return !stop_.requested() && table_.term() == term; };
    const std::array<const Notifier*, 2> news{&wake_, &membership_.changed()};
    for (SteadyTime counted_at; goes_on();) {
        const bool is_member = membership_.member().record().has(follower);
        if (!is_member && table_.remove(follower, lease_clock())) break;
        const auto woken = wake_.version();
        const Deadline next = Deadline::in(clock, fleet::kBeat);
        const bool counts = clock.now() >= counted_at + kCountEvery;
        if (counts) counted_at = clock.now();
        auto calling = call(follower, &*channel, counts ? std::optional(slow_after_) : std::nullopt);
        const auto report = co_await std::move(calling);
        if (!goes_on()) break;
        // Links reports a proxy that is unreachable.
        if (table_.is_writing(follower) && (!report || !report.value().has_echo)) note_gap();
        if (report) {
            take(follower, report.value());
        } else {
            table_.on_failure(follower, lease_clock());
        }
        changed_.notify();
        const bool has_news = report && (report.value().wanted || !report.value().has_echo);
        co_await sleep(report ? kShortestPause : kPauseAfterFailure, &stop_);
        if (!report || has_news || !goes_on() || wake_.version() != woken) continue;
        if (waits_ > 0 && table_.is_writing(follower)) continue;
        const auto awaited = std::span(news).first(table_.is_behind(follower) ? 2 : 1);
        co_await Notifier::wait_for_any(awaited, Notifier::version_of(awaited), next, &stop_);
    }
    channels_.erase(channel);
}

void ShareGiver::take(MemberId follower, const ShareReport& report) {
    const auto added = table_.on_report(follower, report, lease_clock());
    auto& recent = *context_.recent_writes;
    const auto at = recent.now();
    sync::TableKeys tables;
    for (const auto& write : report.use.ended) {
        ring_.add({write.scope.value(), write.table.value(), write.token, at});
        tables.insert(write.table);
    }
    recent.tables().note({{}, std::move(tables)}, at);
    if (const auto taken = proxy::take_cell_removals(report.use.cell_removals, *context_.cell_removals); !taken)
        log_.warn("cannot read the rows from which a follower has removed cells", {kv("error", taken.error())});
    const auto now = control_.clock().wall_micros();
    context_.floors->see(now + report.client_lead, now);
    if (report.counts) slow_after_ = proxy_.add_counts(*report.counts);
    if (!report.wanted) return;
    for (const auto id : *report.wanted) recent.tables().note_client(id, at);
    if (!added.empty()) membership_.announce(added);
}

void ShareGiver::note_gap() const {
    for (const auto side : routing::kSides) context_.recent_writes->inherit(side, {});
}

// ---- for the data plane

Task<void> ShareGiver::recall(std::vector<ScopeId> ids, std::optional<ScopeId> only_in) {
    auto recalling =
        run_on<Unit>(control_, [this, ids = std::move(ids), only_in] { return recall_here(ids, only_in); });
    co_await std::move(recalling);
}

Task<Unit> ShareGiver::recall_here(std::vector<ScopeId> ids, std::optional<ScopeId> only_in) {
    follow_record();
    bool is_news = false;
    for (const auto id : ids) is_news |= table_.recall(id, lease_clock());
    if (is_news) wake_.notify();
    while (!stop_.requested()) {
        SteadyTime at;
        for (const auto id : ids) at = std::max(at, table_.recalled_at(id, only_in));
        const auto now = lease_clock();
        if (at <= now) break;
        co_await changed_.wait(changed_.version(), Deadline::in(control_.clock(), at - now), &stop_);
    }
    co_return Unit{};
}

void ShareGiver::share(ScopeId id) {
    control_.post([this, id] {
        if (!gate_.is_closed()) gate_.spawn(share_here(id));
    });
}

Task<void> ShareGiver::share_here(ScopeId id) {
    if (!sync::AnnouncedTables::is_id(id)) {
        const auto route = proxy_.router()->of_scope(id);
        shadowed_since_ = std::max({shadowed_since_, route.shadow_since, route.cleaned_at});
    } else if (table_.concerns(id)) {
        co_await sleep(kTableLinger, &stop_);
    }
    if (table_.share(id, membership_.member().record().epoch)) wake_.notify();
}

Task<Status> ShareGiver::settle(ScopeId scope, sync::PlacePtr place, Deadline by) {
    return run_on<Status>(control_, [this, scope, place, by] { return settle_here(scope, place, by); });
}

Task<Status> ShareGiver::settle_here(ScopeId scope, sync::PlacePtr place, Deadline by) {
    auto wait = table_.begin_wait(scope, std::move(place), highest_floor());
    const auto is_over = [this, &wait] { return table_.is_over(wait); };
    if (is_over()) co_return ok();
    if (waits_++ == 0) wake_.notify();
    const bool in_time = co_await changed_.wait_until(by, is_over, &stop_);
    --waits_;
    if (in_time) co_return ok();
    co_return fail(Errc::timeout,
                   "another proxy has not confirmed the end of its writes to the migration; see `penumbra fleet`");
}

}  // namespace penumbra::member
