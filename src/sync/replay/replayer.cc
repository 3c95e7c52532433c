#include "sync/replay/replayer.h"

#include <algorithm>
#include <utility>

#include "base/redact.h"
#include "cql/protocol/error_phrases.h"
#include "sync/evidence/recent_writes.h"

namespace penumbra::sync {

namespace {

using Signal = Queue::Signal;

constexpr Nanos kMaintenanceInterval = Seconds(2);
/// A statement is in memory as its payload, decoded, with its TTLs, with the cluster's ids, and in a send buffer.
constexpr std::size_t kStatementCopies = 5;
/// Beyond these, a long resync goes on counting toward the window.
constexpr std::size_t kMaxLongSteps = 64;

/// Whether the action's success shows that the cluster accepts writes.
bool reaches_cluster(Action action) {
    return (action >= Action::send && action <= Action::complete_batch && action != Action::send_to_primary) ||
           action == Action::compare;
}

Scheduler::Lane lane_of(const QueuedItem& queued, Action action) {
    if (action == Action::claim) return Scheduler::Lane::range;
    return queued.progress.backoff == Nanos(0) ? Scheduler::Lane::fresh : Scheduler::Lane::retry;
}

/// The reason for which a primary has rejected the item, with the remedy if no retry can apply it. No schema copy
/// brings a name that both clusters lack, and no resync brings a write to a primary.
std::string reason_on_primary(const ReplayContext& context, const Item& item, std::string_view reason) {
    const auto own = context.own.schema(), other = context.other.schema();
    const auto has_same_columns = [&](const Rows& rows) {
        const auto* here = own->table(rows.keyspace, rows.table);
        const auto* there = other->table(rows.keyspace, rows.table);
        return here != nullptr && there != nullptr ? here->columns == there->columns : here == there;
    };
    const bool is_outdated = item.kind == Item::Kind::mutation && cql::reports_unknown_name(reason) && own && other &&
                             !item.rows.empty() && std::ranges::all_of(item.rows, has_same_columns);
    if (!is_outdated) return std::string(reason);
    return std::string(reason) +
           "; both clusters have the same columns, so the write may be older than a RENAME or DROP; run its statement "
           "from `penumbra rejected export` with the present names if it is still wanted, and then "
           "`penumbra rejected drop`";
}

/// What a range's comparison has finished. Empty if it has to start over.
Checkpoint::Tables finished_part(const QueuedItem& queued) {
    auto tables = queued.checkpoint ? queued.checkpoint->tables() : Checkpoint::Tables();
    std::erase_if(tables, [](const auto& one) { return one.second.done.empty() && one.second.last_rows.empty(); });
    return tables;
}

}  // namespace

Replayer::Replayer(ReplayContext context) : context_(std::move(context)) {
    gate_.spawn(follow_control());
    gate_.spawn(run());
}

void Replayer::start() {
    gate_.spawn(resume());
}

Task<void> Replayer::resume() {
    queue_.refresh();
    for (auto& [id, tables] : checkpoints_.load()) {
        const auto entry = context_.journal.released(id);
        const auto queued = entry ? queue_.find(routing::ScopeId(entry->scope), id) : nullptr;
        if (!queued) continue;
        queued->checkpoint = std::make_shared<Checkpoint>(std::move(tables));
        queued->mark.at = Shard::here().clock().now();
    }
    // The replay of older statements must not leave a stored checkpoint behind that it outdates.
    co_await store_checkpoints();
    is_started_ = true;
    queue_.wake({Signal::Kind::state});
    wake_.notify();
}

Task<void> Replayer::stop() {
    gate_.close();
    stop_.request();
    for (const auto& [scope, work] : scopes_) work.stop->request();
    co_await gate_.drained();
    if (is_started_) co_await store_checkpoints();
}

ReplayCounts Replayer::counts() const {
    auto counts = meter_.counts();
    counts.statements = executor_.accepted_statements();
    counts.resyncs = resyncer_.resyncs();
    counts.rows_read = resyncer_.rows_read();
    return counts;
}

Task<void> Replayer::follow_control() {
    auto notifiers = context_.control.notifiers();
    notifiers.push_back(&context_.evidence.losses->changed());
    notifiers.push_back(context_.evidence.clusters_changed.get());
    while (!stop_.requested()) {
        const auto seen = Notifier::version_of(notifiers);
        facts_.see_schemas();
        queue_.wake({Signal::Kind::state});
        for (const auto& [scope, work] : scopes_) {
            if (work.promotion && !work.promotion->is_wanted()) work.promotion->progress().notify();
        }
        wake_.notify();
        co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), &stop_);
    }
}

Task<void> Replayer::run() {
    const auto& clock = Shard::here().clock();
    maintain_at_ = clock.now() + kMaintenanceInterval;
    const std::array<const Notifier*, 2> notifiers{&wake_, &context_.journal.offers_changed()};
    while (!stop_.requested()) {
        const auto seen = Notifier::version_of(notifiers);
        const auto now = clock.now();
        load();
        admit();
        queue_.wake_due(now);
        const auto window = queue_.empty() ? 1 : meter_.update_window(now);
        for (bool has_work = true; has_work;) {
            while (const auto queued = queue_.next_unchecked()) advance(queued, false);
            const auto max_ranges = std::clamp<std::size_t>(window / 8, 8, 64);
            const auto chosen = steps_in_window_ < window ? scheduler_.next(now, max_ranges) : nullptr;
            if (chosen) advance(chosen, true);
            has_work = chosen != nullptr;
        }
        if (now >= maintain_at_) maintain();
        progressed_.notify();
        if (context_.journal.can_load(context_.stream()) ||
            context_.journal.can_load(follow_up_stream(context_.side))) {
            co_await sleep(Nanos(0));  // Lets the shard read its sockets.
            continue;
        }
        const auto pause_ends = steps_in_window_ < window ? scheduler_.next_due() : SteadyTime::max();
        const auto load_at = std::min(context_.journal.load_retry_at(context_.stream()),
                                      context_.journal.load_retry_at(follow_up_stream(context_.side)));
        const Deadline by{std::min({queue_.next_due(), pause_ends, load_at, maintain_at_})};
        co_await Notifier::wait_for_any(notifiers, seen, by, &stop_);
    }
}

void Replayer::load() {
    for (const auto stream : {context_.stream(), follow_up_stream(context_.side)}) {
        if (!context_.journal.can_load(stream)) continue;
        std::vector<std::uint32_t> affected;
        const auto loaded = context_.journal.load(stream, &affected);
        queue_.wake({Signal::Kind::load});
        for (const auto& [scope, work] : scopes_) {
            if (!work.promotion || stream != context_.stream()) continue;
            if (std::ranges::count(affected, scope.value()) > 0 && !loaded)
                work.promotion->lose_entries(loaded.error().what);
            if (work.promotion->has_lost_entries() || !context_.journal.can_load(stream))
                work.promotion->progress().notify();
        }
        if (!loaded)
            log_.limited(load_limit_, Shard::here().now())
                .error("cannot read pending writes from the journal", {kv("error", loaded.error())});
    }
}

void Replayer::admit() {
    queue_.refresh();
    const auto changes = queue_.take_changes();
    for (const auto& queued : changes.removed) {
        release_claim(*queued);
        if (const auto& promotion = scopes_[queued->item->scope()].promotion) promotion->progress().notify();
    }
    if (!changes.removed.empty()) queue_.wake({Signal::Kind::load});
    for (const auto& queued : changes.added) {
        queued->progress.is_provisional = facts_.is_provisional(*queued->item);
        claims_.admit(*queued);
    }
    for (const auto& [entry, error] : changes.unreadable) {
        if (entry.stream == context_.stream()) {
            reject(entry, to_string(error));
        } else {
            context_.follow_ups.lose(entry, error);
        }
    }
    if (!changes.added.empty()) maintain_at_ = std::min(maintain_at_, Shard::here().now() + kMaintenanceInterval);
}

Step Replayer::decide(const QueuedItem& queued) {
    const auto& item = *queued.item;
    const auto& promotion = scopes_[item.scope()].promotion;
    auto mode = ItemFacts::Mode::replay;
    if (promotion || !is_started_ || context_.control.is_suspended(item.scope())) mode = ItemFacts::Mode::suspended;
    if (promotion && promotion->concerns(item) && promotion->is_wanted()) mode = ItemFacts::Mode::promotion;
    auto facts = facts_.facts_of(queued, mode, promotion ? promotion->end() : item.id());
    if (promotion && promotion->has_lost_entries()) facts.has_spilled_statements = false;
    return next_step(item, queued.progress, facts);
}

void Replayer::advance(const QueuedPtr& queued, bool has_turn) {
    const auto& item = *queued->item;
    const auto step = decide(*queued);
    auto& work = scopes_[item.scope()];
    if (step.action == Action::acknowledge || step.action == Action::reject) {
        end(queued, step);
    } else if (step.action == Action::wait) {
        queue_.wait(queued, step);
    } else if (step.action == Action::drain) {
        drainer_.add(queued);
    } else if (step.action == Action::claim && (has_turn || !item.is_range())) {
        if (item.is_range()) scheduler_.range_began(item.scope());
        if (item.is_statement()) context_.follow_ups.rows().set_resynced(item.id(), PendingRows::Resynced::running);
        // Older retries may wait for it since the cluster was the primary, and its resync waits for them.
        if (item.entry.is_retried) queue_.wake({Signal::Kind::item, item.id().value()});
        claims_.claim(queued);
        queue_.check(queued);
    } else if (has_turn || step.action == Action::promote) {
        queued->state = QueuedItem::State::running;
        gate_.spawn(run_step({queued, work.stop, facts_.scope(item.scope())}, step.action));
    } else {
        scheduler_.add(queued, lane_of(*queued, step.action));
    }
}

void Replayer::end(const QueuedPtr& queued, const Step& step) {
    const auto& item = *queued->item;
    if (item.is_range()) context_.ranges.begins(context_.stream(), item.scope(), item.rows.front());
    // A resync that found the rows equal may have read a late write, which no cluster has synced yet.
    if (!item.is_statement() && !item.is_range()) note_written(context_.evidence, item, RecordedWrite::kBothSides);
    if (step.action == Action::reject) {
        const auto scope = facts_.scope(item.scope());
        const bool is_primary = scope && scope->primary == context_.side;
        reject(item.entry, is_primary ? reason_on_primary(context_, item, step.reason) : std::string(step.reason));
    } else if (item.kind == Item::Kind::unconfirmed || item.kind == Item::Kind::batch) {
        context_.journal.discard(item.id());  // A restart must not send it to a primary again.
        context_.senders.remove(item.id());
    } else {
        context_.journal.settle(item.id());
    }
    if (step.action == Action::acknowledge && !item.rows.empty()) meter_.acknowledged(Shard::here().now());
    if (step.action == Action::reject) scheduler_.succeeded(item.scope(), Shard::here().now());
    release_claim(*queued);
    queue_.remove(queued);
    if (const auto& promotion = scopes_[item.scope()].promotion) promotion->progress().notify();
    if (queue_.empty()) meter_.idle();
}

void Replayer::reject(const journal::EntryInfo& entry, std::string_view reason) {
    log_.warn("a pending write was rejected; `penumbra rejected list` shows it",
              {kv("cluster", context_.side), kv("entry", entry.id), kv("reason", without_values(std::string(reason)))});
    context_.journal.set_aside(entry.id, std::string(reason));
    meter_.rejected();
}

void Replayer::release_claim(const QueuedItem& queued) {
    if (queued.item->is_statement() && queued.mark.tick != 0)
        context_.follow_ups.rows().set_resynced(queued.item->id(), std::nullopt);
    if (queued.item->is_range() && claims_.is_held_by(queued)) scheduler_.range_ended(queued.item->scope());
    claims_.release(queued);
}

Task<StepOutcome> Replayer::dispatch(RunningStep step, Action action, std::shared_ptr<PromotionMode> promotion) {
    switch (action) {
        case Action::send:
            return executor_.send(std::move(step));
        case Action::send_to_primary:
            return executor_.send_to_primary(std::move(step));
        case Action::send_without_elements:
            return executor_.send_without_elements(std::move(step));
        case Action::complete_batch:
            return executor_.complete_batch(std::move(step));
        case Action::abandon_batch:
            return executor_.abandon_batch(std::move(step));
        case Action::read_serial:
            return resyncer_.read_serial(std::move(step));
        case Action::probe_replicas:
            return resyncer_.probe_replicas(std::move(step));
        case Action::compare:
            return resyncer_.compare(std::move(step));
        case Action::reverse:
            return resyncer_.reverse(std::move(step));
        case Action::requeue:
            return resyncer_.requeue(std::move(step));
        case Action::add_follow_up:
            return resyncer_.add_follow_up(std::move(step));
        default:
            ASSERT(action == Action::promote);
            return promotion->promote(std::move(step));
    }
}

Task<void> Replayer::run_step(RunningStep step, Action action) {
    const auto& item = step.item();
    const auto promotion = action == Action::promote ? scopes_[item.scope()].promotion : nullptr;
    auto& bytes = promotion ? promoted_bytes_ : bytes_;
    // A range has its own limit, and the scanner paces its reads.
    const bool is_scan = action == Action::compare && item.is_range();
    auto* counter = promotion || is_scan ? nullptr : &steps_in_window_;
    const auto size = item.bytes * kStatementCopies;
    const auto leave_window = [this, &counter] {
        if (long_steps_ >= kMaxLongSteps) return;
        --*std::exchange(counter, &long_steps_);
        ++long_steps_;
        wake_.notify();
    };
    if (counter != nullptr) ++*counter;
    auto admission = promotion ? promoted_steps_.take(1) : pace_.acquire(1, step.stop.get());
    co_await std::move(admission);
    if (!is_scan) co_await bytes.take(size);
    constexpr int kResyncRoundTrips = 4;
    const auto long_after = context_.options.long_resync + kResyncRoundTrips * context_.pacer().round_trip();
    const bool may_be_long = counter != nullptr && action == Action::compare && item.rows.front().clustering.empty();
    const auto timer = may_be_long ? Shard::here().call_in(long_after, leave_window) : TimerId{0};

    std::optional<StepOutcome> outcome;
    if (!step.stop->requested() && step.queued->state == QueuedItem::State::running)
        outcome = co_await dispatch(step, action, promotion);
    if (may_be_long) Shard::here().cancel(timer);
    if (!is_scan) bytes.give(size);
    if (promotion) promoted_steps_.give(1);
    if (counter != nullptr) --*counter;
    if (outcome && !step.stop->requested() && step.queued->state == QueuedItem::State::running)
        record(step.queued, action, *std::move(outcome));
    queue_.check(step.queued);
    step.stop.reset();
    wake_.notify();
}

void Replayer::record(const QueuedPtr& queued, Action action, StepOutcome outcome) {
    const auto& item = *queued->item;
    auto& progress = queued->progress;
    const auto now = Shard::here().clock().now();
    if (outcome.kind == StepOutcome::Kind::done && reaches_cluster(action)) {
        meter_.succeeded();
        scheduler_.succeeded(item.scope(), now);
    } else if (outcome.is_failure() && scheduler_.failed(item.scope(), lane_of(*queued, action), now)) {
        const auto scope = facts_.scope(item.scope());
        meter_.paused(scope && !scope->name.empty() ? scope->name : "all others", outcome.error);
        if (outcome.kind == StepOutcome::Kind::outage) context_.pacer().restart(context_.side);
    }
    if (outcome.kind == StepOutcome::Kind::held_back && item.is_statement() && queued->mark.tick != 0)
        context_.follow_ups.rows().set_resynced(item.id(), PendingRows::Resynced::held_back);
    // Its repair may still arrive, so a resync that has begun already cannot stand for it.
    if (action == Action::compare && outcome.is_failure()) queued->changed_at = queue_.tick();
    const bool was_claimed = claims_.is_held_by(*queued);
    const bool is_held = outcome.kind == StepOutcome::Kind::held_back;
    record_outcome(progress, action, std::move(outcome), context_.options.retry, {now, meter_.successes()});
    if (progress.delivery == ItemProgress::Delivery::sent || is_held)
        queue_.wake({Signal::Kind::item, item.id().value()});
    if (!was_claimed) return;
    const bool has_result = progress.stage == ItemProgress::Stage::resynced || progress.is_rejected;
    if (has_result && action != Action::reverse) claims_.share_result(*queued);
    if (has_result || progress.stage == ItemProgress::Stage::unclaimed) release_claim(*queued);
    if (!item.is_range() || progress.stage != ItemProgress::Stage::unclaimed || !finished_part(*queued).empty()) return;
    // The range starts over, so it can stand for the writes until then. A reversed one is not counted as at risk.
    queued->checkpoint.reset();
    queued->changed_at = queue_.tick();
    if (item.kind == Item::Kind::resync && !item.has(tag::kReversed))
        context_.ranges.put_off(context_.stream(), item.scope(), item.rows.front(), item.id());
}

void Replayer::maintain() {
    const auto is_suspended = [this](routing::ScopeId scope) { return context_.control.is_suspended(scope); };
    const bool has_records = context_.evidence.coverage->prune(context_.side, is_suspended);
    if (is_started_ && !is_storing_checkpoints_) gate_.spawn(store_checkpoints());
    if (queue_.empty()) {
        claims_.forget_results();
        meter_.idle();
    }
    const bool is_idle = queue_.empty() && !has_records;
    maintain_at_ = is_idle ? SteadyTime::max() : Shard::here().now() + kMaintenanceInterval;
}

Task<void> Replayer::store_checkpoints() {
    ResyncCheckpoints::ByEntry all;
    queue_.find_if(std::nullopt, [&all](const QueuedItem& queued) {
        if (auto finished = finished_part(queued); !finished.empty() && queued.item->kind == Item::Kind::resync)
            all.emplace(queued.item->id(), std::move(finished));
        return false;
    });
    is_storing_checkpoints_ = true;
    co_await checkpoints_.store(std::move(all));
    is_storing_checkpoints_ = false;
}

Task<Result<Promotion>> Replayer::promote(routing::ScopeId scope, std::function<bool()> is_wanted) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::cancelled, "stopped");
    auto& work = scopes_[scope];
    // A list takes several statements to rewrite, so a step that does not wait for the lost cluster gets time to end.
    const auto has_no_steps = [&work] { return work.stop.use_count() == 1; };
    co_await progressed_.wait_until(Deadline::in(Shard::here().clock(), Millis(150)), has_no_steps, &stop_);
    if (!is_wanted() || stop_.requested()) co_return fail(Errc::cancelled, "stopped");
    std::exchange(work.stop, std::make_shared<StopSignal>())->request();
    const auto promotion = work.promotion = std::make_shared<PromotionMode>(context_, executor_, scope, is_wanted);
    for (const auto& replaced : queue_.restart(scope)) release_claim(*replaced);
    wake_.notify();

    const auto is_over = [&] {
        if (!is_wanted()) return true;
        queue_.refresh();
        const auto spilled = context_.journal.spilled(context_.stream(), scope.value());
        const auto is_concerned = [&](const auto& front) { return front && front->id < promotion->end(); };
        if ((is_concerned(spilled.untagged) || is_concerned(spilled.tagged)) && !promotion->has_lost_entries())
            return false;
        return !queue_.find_if(scope, [&](const QueuedItem& queued) { return promotion->concerns(*queued.item); });
    };
    const bool has_ended = co_await promotion->progress().wait_until(Deadline::never(), is_over, &stop_);
    Result<Promotion> result = fail(Errc::cancelled, "stopped");
    if (has_ended && is_wanted()) {
        admit();  // It rejects the entries that cannot be read.
        result = co_await promotion->finish();
    }
    if (work.promotion == promotion) work.promotion.reset();
    queue_.wake({Signal::Kind::state});
    wake_.notify();
    co_return result;
}

Task<bool> Replayer::await_writes(Rows table, std::int64_t before, Deadline by) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return false;
    const auto is_in_table = [&table](const Rows& rows) {
        return rows.keyspace == table.keyspace && (table.table.empty() || rows.table == table.table);
    };
    // A resync may wait for the schema change itself, so only what is sent counts.
    const auto will_be_sent = [&](const QueuedItem& queued) {
        const auto& item = *queued.item;
        const auto& work = scopes_[item.scope()];
        // A promotion without a running step waits for this schema change.
        const bool is_promoted =
            work.promotion && work.promotion->concerns(item) && (work.stop.use_count() > 1 || queue_.has_unchecked());
        const bool is_unsent = item.kind == Item::Kind::mutation && queued.mark.tick == 0 &&
                               queued.progress.delivery == ItemProgress::Delivery::unsent;
        if (item.entry.appended_at >= before || (!is_promoted && !is_unsent)) return false;
        const auto spilled = context_.journal.spilled(context_.stream(), item.entry.scope);
        const auto& behind = item.entry.tags == 0 ? spilled.untagged : spilled.tagged;
        return std::ranges::any_of(item.rows, is_in_table) || (behind && behind->appended_at < before);
    };
    // Between two loads, a scope may have no item in memory.
    const auto has_older_spilled = [&](const auto& scope) {
        const auto spilled = context_.journal.spilled(context_.stream(), scope.first.value());
        const auto is_older = [before](const auto& front) { return front && front->appended_at < before; };
        return is_older(spilled.untagged) || is_older(spilled.tagged);
    };
    const auto has_none = [&] {
        queue_.refresh();
        return !queue_.find_if(std::nullopt, will_be_sent) &&
               !(context_.journal.can_load(context_.stream()) && std::ranges::any_of(scopes_, has_older_spilled));
    };
    co_return co_await progressed_.wait_until(by, has_none, &stop_);
}

}  // namespace penumbra::sync
