#include "sync/replay/replayer.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <thread>
#include <utility>
#include <vector>

#include "base/inject.h"
#include "base/redact.h"
#include "sync/io/requester.h"
#include "sync/pending/coverage.h"
#include "sync/pending/owed_frame.h"
#include "sync/pending/range_orders.h"
#include "sync/replay/replayer_state.h"
#include "sync/replay/send_pending.h"

namespace penumbra::sync {

namespace {

constexpr Nanos kFirstPause = Millis(50);
constexpr Nanos kSuspendedPause = Millis(250);
/// Of one entry, as a multiple of the longest pause of all.
constexpr int kLongestOwnPause = 12;
constexpr std::size_t kReadsPerYield = 64;

/// The catch-all code of ScyllaDB may mean "later" or "never", and rows that differ after a repair may only have been
/// written again.
bool is_unclear(const Error& error) {
    return (error.code == Errc::server && error.detail == 0) || error.code == Errc::conflict;
}

}  // namespace

Replayer::Replayer(journal::Journal& journal, GuardedSession owed, GuardedSession other, LiveTraffic& traffic,
                   RangeLock& range_lock, ReplayOptions options)
    : state_(std::make_unique<State>(journal, owed, other, traffic, range_lock, std::move(options))) {}
Replayer::~Replayer() = default;

void Replayer::start() {
    state_->gate.spawn(State::loop(state_.get()));
}

Task<void> Replayer::stop() {
    state_->gate.close();
    state_->stop.request();
    for (const auto& [scope, running] : state_->running) running->request();
    co_await state_->gate.drained();
    co_await state_->store_checkpoints();
}

Task<void> Replayer::interrupt(routing::ScopeId scope) {
    // A list takes several statements to rewrite, so work that does not wait for a lost cluster gets time to end.
    const auto by = Deadline::in(Shard::here().clock(), Millis(150));
    const auto running = state_->running.extract(scope);
    if (!running) co_return;
    while (running.mapped().use_count() > 1 && !by.passed(Shard::here().clock().now())) co_await sleep(Millis(2));
    running.mapped()->request();
}

ReplayCounts Replayer::counts() const {
    ReplayCounts counts;
    counts.settled = state_->settled;
    counts.statements = state_->statements;
    counts.resyncs = state_->resyncs;
    counts.rows_read = state_->rows_read;
    counts.retries = state_->retries;
    counts.set_aside = state_->set_aside;
    counts.stuck = state_->stuck_now;
    counts.paused = state_->paused;
    counts.at_once = state_->window;
    counts.per_second = state_->per_second;
    return counts;
}

void Replayer::State::put_aside(journal::EntryId id, std::string reason) {
    log.warn("a pending write was rejected; `penumbra rejected list` shows it",
             {kv("cluster", cluster_name()), kv("entry", id), kv("reason", without_values(reason))});
    journal.set_aside(id, std::move(reason));
    forget_tries(id);
    ++set_aside;
}

void Replayer::State::forget_tries(journal::EntryId id) {
    const auto found = tries.find(id);
    if (found == tries.end()) return;
    stuck -= found->second.stuck ? 1 : 0;
    tries.erase(found);
}

void Replayer::State::forget_old_tries() {
    constexpr Seconds kEvery{1};
    const auto now = Shard::here().now();
    stuck_now = stuck;
    if (now - tries_seen_at < kEvery) return;
    tries_seen_at = now;
    lookup.prune();
    settling.prune([this](journal::EntryId id) { return journal.released(id).has_value(); });
    if (options.evidence.coverage)
        options.evidence.coverage->prune(static_cast<routing::Side>(options.stream), options.is_suspended);
    std::erase_if(tries, [this](const auto& one) {
        if (journal.is_owed(one.first)) return false;
        stuck -= one.second.stuck ? 1 : 0;
        return true;
    });
    stuck_now = stuck;
}

void Replayer::State::keep_until_expired(const Job& job, std::int64_t visible_until) {
    if (const auto earlier = expiring.extract(job.scope)) journal.settle(earlier.mapped().entry);
    expiring[job.scope] = {job.entries.front(), visible_until};
}

void Replayer::State::settle_expired() {
    const auto now = Shard::here().clock().wall_micros();
    std::erase_if(expiring, [&](const auto& one) {
        if (one.second.visible_until <= now) journal.settle(one.second.entry);
        return one.second.visible_until <= now;
    });
}

bool Replayer::State::defer(const Job& job, journal::EntryId id) {
    const auto* rows = std::get_if<OwedResync>(&job.work);
    if (!rows || !options.late || INJECT("sync.forget_refused_write")) return false;
    const auto entry = journal.released(id);
    if (!entry || (entry->tags & tag::kAtRisk) == 0) return false;
    const auto until = options.late->refused_until({options.stream, job.scope, *rows});
    if (!until || *until <= job.seen_at) return false;
    deferred[id] = *until;
    return true;
}

std::vector<journal::EntryInfo> Replayer::State::next_entries() {
    const auto now = Shard::here().clock().now();
    std::vector<std::uint32_t> skipped;
    for (const auto& [scope, pause] : pauses) {
        if (pause.until > now) skipped.push_back(scope.value());
    }
    // Thousands of waiting ranges of one scope would fill the batch.
    for (const auto& [scope, count] : range_resyncs) {
        if (count >= max_range_resyncs()) skipped.push_back(scope.value());
    }
    std::set<journal::EntryId> taken;
    for (const auto& [job, rows] : detached) taken.insert(job->entries.begin(), job->entries.end());
    for (const auto& [scope, one] : expiring) taken.insert(one.entry);
    std::erase_if(deferred, [now](const auto& one) { return one.second <= now; });
    for (const auto& [id, until] : deferred) taken.insert(id);
    auto entries = journal.owed(options.stream, batch_size() + taken.size(), skipped);
    const auto last = entries.empty() ? std::nullopt : std::optional(entries.back().id);
    for (const auto id : std::exchange(awaited, {})) {
        const auto entry = id > last ? journal.released(id) : std::nullopt;
        if (entry && std::ranges::find(skipped, entry->scope) == skipped.end()) entries.push_back(*entry);
    }
    std::erase_if(entries, [&](const auto& entry) { return taken.contains(entry.id); });
    return entries;
}

std::shared_ptr<Replayer::State::Batch> Replayer::State::next_batch() {
    auto batch = std::make_shared<Batch>();
    // One partition resynced once pays all orders for it that came before.
    std::map<std::pair<std::uint32_t, OwedResync>, std::size_t> orders;
    std::map<std::pair<std::uint32_t, std::vector<OwedResync>>, std::size_t> lists;
    std::map<journal::EntryId, std::pair<routing::ScopeId, OwedResync>> effects;
    const auto now = Shard::here().clock().now();
    // A detached entry may be older than those of this batch, so its effect has to leave the journal first.
    for (const auto& [job, rows] : detached) {
        if ((job->tags & tag::kEffect) == 0 || is_counter(rows)) continue;
        for (const auto id : job->entries) effects[id] = {job->scope, rows};
    }
    const auto has_waited = [this](journal::EntryId id) { return tries.contains(id) && tries[id].statements_until; };
    std::size_t read = 0;
    for (const auto& entry : next_entries()) {
        if (options.is_suspended && options.is_suspended(routing::ScopeId(entry.scope))) {
            pauses[routing::ScopeId(entry.scope)].until = now + kSuspendedPause;
            continue;
        }
        // Where clients are served on the same core, they come first.
        if (++read % kReadsPerYield == 0) std::this_thread::yield();
        const auto tried = stuck > 0 ? tries.find(entry.id) : tries.end();
        const bool is_waiting = tried != tries.end() && tried->second.not_before > now;
        const bool has_effect = (entry.tags & tag::kEffect) != 0;
        batch->waiting += is_waiting ? 1 : 0;
        if (is_waiting && !has_effect) continue;
        auto payload = journal.read(entry.id);
        if (!payload) {
            // Settled or forgotten meanwhile; anything else is damage that an operator has to see.
            if (payload.error().code != Errc::not_found) put_aside(entry.id, to_string(payload.error()));
            continue;
        }
        auto work = decode_owed(payload.value());
        if (!work) {
            put_aside(entry.id, to_string(work.error()));
            continue;
        }
        const auto* order = std::get_if<OwedResync>(&work.value());
        if (order && has_effect && !is_counter(*order)) effects[entry.id] = {routing::ScopeId(entry.scope), *order};
        if (is_waiting) continue;
        if (order) {
            const bool is_running = std::ranges::any_of(detached, [&](const auto& one) {
                return one.first->scope.value() == entry.scope && one.second == *order;
            });
            // An entry waits for a counter's turn or for older effects. After a DROP, both would make a cycle.
            const bool awaits_turn = is_counter(*order) &&
                                     !settling.takes_part(counter_row(routing::ScopeId(entry.scope), *order), entry.id);
            if (is_running || awaits_turn) {
                ++batch->waiting;
                continue;
            }
            const auto [at, fresh] = orders.try_emplace({entry.scope, *order}, batch->jobs.size());
            if (!fresh && !order->partition_key.empty() && has_waited(batch->jobs[at->second].entries.front()) &&
                !has_waited(entry.id)) {
                batch->jobs[at->second].postponed.push_back(entry.id);
                ++batch->waiting;
                continue;
            }
            if (!fresh) {
                batch->jobs[at->second].entries.push_back(entry.id);
                batch->jobs[at->second].tags |= entry.tags;
                continue;
            }
        }
        if (auto* statement = std::get_if<OwedStatement>(&work.value()); statement && statement->adds_to_lists) {
            const auto [at, fresh] = lists.try_emplace({entry.scope, statement->rows}, batch->jobs.size());
            if (fresh) {
                OwedStatement rows;
                rows.rows = statement->rows;
                batch->jobs.push_back({{}, routing::ScopeId(entry.scope), entry.appended_at, std::move(rows), {}, now});
            }
            auto& job = batch->jobs[at->second];
            job.entries.push_back(entry.id);
            job.lists.push_back({std::move(*statement), entry.appended_at});
            continue;
        }
        batch->jobs.push_back({{entry.id},
                               routing::ScopeId(entry.scope),
                               entry.appended_at,
                               std::move(work.value()),
                               {},
                               now,
                               entry.tags,
                               entry.is_retried});
    }
    for (const auto& [id, effect] : effects) batch->effects[effect.first].add(id, effect.second);
    if (stuck > 0) {
        std::ranges::stable_partition(batch->jobs, [this](const Job& job) {
            const auto found = tries.find(job.entries.front());
            return found == tries.end() || !found->second.stuck;
        });
    }
    return batch;
}

bool Replayer::State::pause_after(const Batch& batch) {
    const auto now = Shard::here().clock().now();
    bool refused = false, taken = false;
    for (const auto& [scope, of] : batch.scopes) {
        taken |= of.taken;
        refused |= !of.not_taken.empty();
        for (const auto id : of.not_taken) {
            auto& one = tries[id];
            stuck += one.stuck ? 0 : 1;
            one.stuck = true;
            if (!of.taken) continue;
            const auto longest = options.longest_pause * kLongestOwnPause;
            one.pause = std::clamp(one.pause * 2, std::min(kFirstPause, longest), longest);
            one.not_before = now + one.pause;
        }
        if (of.again || (!of.taken && !of.not_taken.empty())) {
            pause_scope(scope);
        } else if (!of.has_detached) {
            pauses.erase(scope);
        }
    }
    return taken || !refused;
}

void Replayer::State::pause_scope(routing::ScopeId scope) {
    auto& pause = pauses[scope];
    pause.length = std::clamp(pause.length * 2, std::min(kFirstPause, options.longest_pause), options.longest_pause);
    pause.until = Shard::here().clock().now() + pause.length;
    ++retries;
    std::uint64_t dropped = 0;
    if (pause_limit.pass(Shard::here().now(), dropped)) {
        log.info("replay paused: the cluster cannot accept writes; retrying",
                 {kv("cluster", cluster_name()), kv("migration", name_of(scope)), kv("more", dropped)});
    }
}

Nanos Replayer::State::until_next_turn() const {
    const auto now = Shard::here().clock().now();
    Nanos least{0};
    for (const auto& [scope, pause] : pauses) {
        if (pause.until > now && (least == Nanos(0) || pause.until - now < least)) least = pause.until - now;
    }
    return least;
}

void Replayer::State::nothing_owed() {
    paused = false;
    per_second = 0;
    measured_at = {};
    settling.clear();
    pauses.clear();
    mismatched_since.clear();
    waiting = 0;
}

void Replayer::State::measure() {
    constexpr double kWindow = 5;  // seconds
    const auto now = Shard::here().now();
    if (measured_at == SteadyTime{}) {
        measured_at = now;
        settled_then = settled;
        return;
    }
    const auto seconds = std::chrono::duration<double>(now - measured_at).count();
    if (seconds < 0.2) return;  // a figure of a few entries would jump
    const auto rate = static_cast<double>(settled - settled_then) / seconds;
    const double old = per_second;
    per_second = old == 0 ? rate : old + (rate - old) * std::min(1.0, seconds / kWindow);
    measured_at = now;
    settled_then = settled;
}

void Replayer::State::adjust_window() {
    const auto urgency = falls_behind() ? Pacer::Urgency::falling_behind : Pacer::Urgency::replay;
    window = std::clamp<std::size_t>(pacer().window(urgency), 1, options.parallelism);
}

void Replayer::State::seal_backlogs() {
    constexpr std::size_t kBacklog = 1000;
    for (const auto& [scope, count] : std::exchange(unsealed, {})) {
        // The seal's own segment stays as long as older entries do, which a rejected one may do for days.
        if (count >= kBacklog && journal.owed_of(options.stream, scope.value()).set_aside == 0)
            journal.seal(options.stream, scope.value());
    }
}

bool Replayer::State::falls_behind() {
    constexpr Nanos kLook = Seconds(1);
    const auto now = Shard::here().clock().now();
    if (now - counted_at < kLook) return is_behind;
    const auto oldest = journal.owed_total().oldest_appended_at;
    is_behind = oldest != 0 && Micros(Shard::here().clock().wall_micros() - oldest) > kLook;
    counted_at = now;
    return is_behind;
}

Task<void> Replayer::State::loop(State* self) {
    self->load_checkpoints();
    while (!self->stop.requested()) {
        self->settle_expired();
        self->options.replayed->notify();
        if (Shard::here().now() >= self->next_checkpoint) {
            self->seal_backlogs();
            co_await self->store_checkpoints();
        }
        self->forget_old_tries();
        co_await self->owe_late_looks();
        if (self->journal.owed_entries() > 0) self->adjust_window();
        const auto batch = self->next_batch();
        if (batch->jobs.empty() && batch->waiting == 0) {
            const auto pause = self->until_next_turn();
            if (pause == Nanos(0) && self->detached.empty()) self->nothing_owed();
            // What others owe by then need not wait.
            co_await sleep(pause == Nanos(0) ? self->options.poll : std::min(pause, self->options.poll), &self->stop);
            continue;
        }
        self->add_lanes(batch);
        co_await batch->ended;
        self->measure();
        self->waiting = batch->waiting;
        const bool takes = self->pause_after(*batch);
        if (!takes) self->pacer().restart(self->side());
        if (!takes || batch->progress || self->detached.empty()) self->paused = !takes;
        // All that may be sent waits for its time: nothing tells of that but the clock.
        const bool soon = std::ranges::any_of(batch->scopes, [](const auto& of) { return of.second.again; });
        if (takes && !batch->progress && !soon) co_await sleep(self->options.poll * 5, &self->stop);
    }
}

void Replayer::State::add_lanes(const std::shared_ptr<Batch>& batch) {
    // A lane may end at once, and the batch must not end with it.
    const auto room = window - std::min<std::size_t>(window, batch->lanes);
    const auto count = std::min(room, batch->jobs.size() - batch->next);
    batch->lanes += count;
    if (batch->lanes == 0) batch->ended.set(Unit{});
    for (std::size_t i = 0; i < count; ++i) gate.spawn(lane(this, batch));
}

Task<void> Replayer::State::lane(State* self, std::shared_ptr<Batch> batch) {
    while (batch->next < batch->jobs.size() && !self->stop.requested() && batch->lanes <= self->window) {
        auto& job = batch->jobs[batch->next++];
        auto& of_scope = batch->scopes[job.scope];
        // After the first entry that the cluster does not take the rest would only pile timeouts upon it.
        if (!of_scope.not_taken.empty()) continue;
        co_await self->pace.acquire(job.entries.size(), &self->stop);
        if (self->stop.requested() || !self->journal.is_owed(job.entries.back())) continue;
        if (self->options.is_failing_over && self->options.is_failing_over(job.scope)) {
            of_scope.again = true;
            continue;
        }
        const auto ranges = self->range_resyncs.find(job.scope);
        if (is_range(job.work) && ranges != self->range_resyncs.end() && ranges->second >= self->max_range_resyncs()) {
            batch->waiting += job.entries.size();
            continue;
        }
        self->gate.spawn(run_and_settle(self, batch, &job));
        co_await job.frees_lane;
        of_scope.has_detached |= self->detached.contains(&job);
        // Far away a batch takes seconds, so its lanes follow the window.
        self->adjust_window();
        if (!self->stop.requested()) self->add_lanes(batch);
    }
    if (--batch->lanes == 0) batch->ended.set(Unit{});
}

Task<void> Replayer::State::run_and_settle(State* self, std::shared_ptr<Batch> batch, Job* job) {
    auto& running = self->running[job->scope];
    if (!running) running = std::make_shared<StopSignal>();
    job->stop = running;
    job->drain = batch->scopes[job->scope].drain;
    if (is_range(job->work)) ++self->range_resyncs[job->scope];
    const auto outcome = co_await self->run(job);
    if (is_range(job->work) && --self->range_resyncs[job->scope] == 0) self->range_resyncs.erase(job->scope);
    const bool was_detached = self->detached.erase(job) > 0;
    job->frees_lane.set(Unit{});
    if (std::exchange(job->stop, nullptr)->requested() && !self->stop.requested()) co_return;
    // The batch of a detached job may have ended.
    Batch alone;
    auto& outcomes = was_detached ? alone : *batch;
    auto& of_scope = outcomes.scopes[job->scope];
    if (outcome == Outcome::later) std::ranges::copy(job->entries, std::back_inserter(of_scope.not_taken));
    if (outcome == Outcome::again) of_scope.again = true;
    if (outcome == Outcome::settled || outcome == Outcome::set_aside) of_scope.taken = true;
    if (outcome == Outcome::set_aside) outcomes.progress = true;
    if (outcome == Outcome::waits) outcomes.waiting += job->entries.size();
    if (was_detached) self->paused = !self->pause_after(alone);
    if (outcome != Outcome::settled) co_return;
    const auto* rows = std::get_if<OwedResync>(&job->work);
    for (const auto id : rows ? batch->effects[job->scope].resynced(job->entries, *rows) : job->entries) {
        outcomes.progress = true;  // An entry that stays behind an older effect must not keep the loop busy.
        self->forget_tries(id);
        if (self->defer(*job, id)) continue;
        const auto kept = self->expiring.find(job->scope);
        if (kept == self->expiring.end() || kept->second.entry != id) self->journal.settle(id);
        ++self->settled;
        ++self->unsealed[job->scope];
    }
}

Task<Outcome> Replayer::State::run(const Job* job) {
    if (!job->lists.empty()) {
        const auto outcome = co_await send_to_lists(job);
        co_return outcome;
    }
    if (const auto* statement = std::get_if<OwedStatement>(&job->work)) {
        if (!statement->source_frame.empty()) {
            const auto outcome = co_await send_batch(job, statement);
            co_return outcome;
        }
        if (outlives_tombstones(*statement, job->appended_at, options.request_timeout)) {
            const auto outcome = co_await replace_by_resync(job, statement);
            co_return outcome;
        }
        if (statement->for_both) {
            const auto outcome = co_await send_to_both(job, statement);
            // A restart must not offer it again: the primary's table may have been emptied by then.
            if (outcome == Outcome::settled) journal.discard(job->entries.front());
            if (outcome == Outcome::settled) options.retries.senders->remove(job->entries.front());
            co_return outcome;
        }
        if (is_overtaken(*statement, job->appended_at) && !is_for_primary(*job)) {
            const auto outcome = co_await resync_rows(job, statement);
            co_return outcome;
        }
        std::int64_t visible_until = 0;
        auto sent = co_await send(job, &owed, statement, &visible_until);
        const bool is_visible = sent && visible_until != 0;
        const auto outcome = co_await after_sending(job, statement, std::move(sent));
        if (is_visible && outcome == Outcome::settled) keep_until_expired(*job, visible_until);
        co_return outcome;
    }
    const auto* order = std::get_if<OwedResync>(&job->work);
    auto* const standing = options.range_orders;
    const auto newest = job->entries.back();
    if (standing && standing->begins(options.stream, job->scope, *order, newest)) {
        // By now it stands for what was written since, too, and that is younger than the statements that were awaited.
        for (const auto id : job->entries) {
            tries[id].statements_until.reset();
            tries[id].checkpoint.reset();
        }
    }
    // An element cannot be newer than the order for its row, but by the clock of a client that is ahead.
    ListTimes list_times;
    list_times.otherwise(job->appended_at);
    const auto outcome = co_await resync(job, order, std::move(list_times));
    const bool anew = outcome == Outcome::later || outcome == Outcome::again || outcome == Outcome::waits;
    // A reversed order is not counted as at risk, so it must not stand for later writes.
    const bool may_stand = standing && (job->tags & tag::kReversed) == 0;
    // Counters are counted as of when the clusters answered. An order with progress does not read every row again.
    if (may_stand && anew && !progress_of(newest) && !settling.has_answered(counter_row(job->scope, *order)))
        standing->put_off(options.stream, job->scope, *order, newest);
    if (!anew && options.late != nullptr)
        options.late->looked({options.stream, job->scope, *order}, LateWrites::Answered::all, Shard::here().now());
    co_return outcome;
}

bool Replayer::State::outlives_tombstones(const OwedStatement& statement, std::int64_t appended_at,
                                          Nanos margin) const {
    const auto age = Micros(Shard::here().clock().wall_micros() - appended_at) + margin;
    for (const auto& schema : {owed.schema(), other.schema()}) {
        for (const auto& row : statement.rows) {
            const auto* table = schema ? schema->table(row.keyspace, row.table) : nullptr;
            if (table && age >= Seconds(table->gc_grace_seconds)) return true;
        }
    }
    return false;
}

bool Replayer::State::is_overtaken(const OwedStatement& statement, std::int64_t appended_at) const {
    if (!options.was_emptied_since || INJECT("sync.replay_after_truncate")) return false;
    return std::ranges::any_of(statement.rows, [&](const OwedResync& row) {
        return options.was_emptied_since(row.keyspace, row.table, appended_at);
    });
}

std::optional<std::vector<std::shared_ptr<void>>> Replayer::State::delay_removals(const OwedStatement& statement,
                                                                                  std::int64_t appended_at) const {
    std::vector<std::shared_ptr<void>> delays;
    for (const auto& row : statement.rows) {
        if (options.delay_removals) delays.push_back(options.delay_removals(row, appended_at));
    }
    if (is_overtaken(statement, appended_at)) return std::nullopt;
    return delays;
}

bool Replayer::State::is_for_primary(const Job& job) const {
    const auto scope = options.scope_of ? options.scope_of(job.scope) : std::nullopt;
    return scope && scope->primary == static_cast<routing::Side>(options.stream);
}

Task<Outcome> Replayer::State::replace_by_resync(const Job* job, const OwedStatement* statement) {
    // After a forced switch the primary lacks this write, so a resync would delete it. An entry from before a restart
    // is different: the journal offers entries again that were replayed before an ordinary switch.
    if (is_for_primary(*job) && job->appended_at > started_at) {
        put_aside(job->entries.front(),
                  "the write is older than gc_grace_seconds, so a replay could restore deleted data");
        co_return Outcome::set_aside;
    }
    const auto outcome = co_await resync_rows(job, statement);
    co_return outcome;
}

Task<Status> Replayer::State::append_list_resyncs(const OwedStatement* batch, ListResyncs* orders) {
    if (orders->has_value()) co_return ok();
    auto& entries = orders->emplace();
    for (const auto& rows : batch->rows) {
        Bytes payload;
        encode_owed_resync(rows, payload);
        const auto shadows = options.evidence.guard->shadows_of({rows.keyspace, rows.table, rows.partition_key});
        for (const auto& [scope, shadow] : shadows) {
            const OneShot<Result<journal::EntryId>> durable;
            journal.append(static_cast<std::uint8_t>(shadow), scope.value(), payload,
                           [durable](Result<journal::EntryId> entry) { durable.set(std::move(entry)); });
            const auto entry = co_await durable;
            if (!entry) co_return fail(Errc::unavailable, entry.error().what);
            entries.push_back(entry.value());
        }
    }
    co_return ok();
}

Task<Status> Replayer::State::send_guarded(const Job* job, const GuardedWrite* write, ListResyncs* orders) {
    auto* to = write->is_for_source ? &other : &owed;
    for (const auto& probe : write->probes) {
        auto asking =
            to->select_frame(std::nullopt, probe, Deadline::in(Shard::here().clock(), options.request_timeout));
        AWAIT_VALUE(const auto rows, std::move(asking));
        if (!rows.empty()) co_return ok();
    }
    const auto& batch = std::get<OwedStatement>(job->work);
    if (!INJECT("sync.trust_batch_lists")) {
        AWAIT_OK(append_list_resyncs(&batch, orders));
    }
    const OwedStatement statement{.frame = write->frame, .acceptance = batch.acceptance};
    AWAIT_OK(send(job, to, &statement));
    co_return ok();
}

Task<Outcome> Replayer::State::resync_batch(const Job* job, const OwedStatement* batch) {
    ListResyncs orders;
    const auto appended = co_await append_list_resyncs(batch, &orders);
    for (const auto entry : orders.value_or(std::vector<journal::EntryId>())) journal.release(entry);
    if (!appended) co_return judge(*job, appended.error());
    log.warn("a logged batch of an earlier release is not completed, because its sender's permissions are unknown",
             {kv("entry", job->entries.front())});
    journal.discard(job->entries.front());
    co_return Outcome::settled;
}

Task<Outcome> Replayer::State::send_batch(const Job* job, const OwedStatement* batch) {
    if (!batch->acceptance) {
        const auto outcome = co_await resync_batch(job, batch);
        co_return outcome;
    }
    if (outlives_tombstones(*batch, job->appended_at, Nanos(0))) {
        put_aside(job->entries.front(),
                  "the logged batch is older than gc_grace_seconds, so a replay could restore deleted data");
        co_return Outcome::set_aside;
    }
    const auto delay = delay_removals(*batch, job->appended_at);
    if (!delay) {
        const auto outcome = co_await resync_rows(job, batch);
        if (outcome == Outcome::settled) journal.discard(job->entries.front());
        co_return outcome;
    }
    // List elements that a cluster applies late would stand beside the ones that are sent again.
    const auto& clock = Shard::here().clock();
    const auto id = job->entries.front();
    if (!batch->list_writes.empty() && options.late != nullptr &&
        Micros(clock.wall_micros() - std::max(job->appended_at, tries[id].lists_failed_at)) < options.late->window())
        co_return Outcome::waits;
    const OwedStatement for_source{.frame = batch->source_frame, .acceptance = batch->acceptance};
    // The frames empty the lists that the batch overwrites, so the elements go first. An older element can mislead a
    // probe until then, so the lists are probed again afterwards.
    Status sent = ok();
    ListResyncs orders;
    for (const auto& write : batch->list_writes) {
        if (sent) sent = co_await send_guarded(job, &write, &orders);
    }
    for (const auto* part : {&for_source, batch}) {
        if (!sent) break;
        const auto applied = co_await send(job, part == batch ? &owed : &other, part);
        if (!applied) sent = fail(applied.error());
    }
    for (const auto& write : batch->list_writes) {
        if (sent) sent = co_await send_guarded(job, &write, &orders);
    }
    for (const auto entry : orders.value_or(std::vector<journal::EntryId>())) journal.release(entry);
    if (!sent && sent.error().code != Errc::unavailable) tries[id].lists_failed_at = clock.wall_micros();
    if (!sent) co_return judge(*job, sent.error());
    journal.discard(id);
    co_return Outcome::settled;
}

/// An overwrite without its elements is no write of a client: it empties the list, and only a resync fills it again. So
/// it goes only to a shadow, and the guard is asked for each attempt, since a failover may come in between.
Task<Status> Replayer::State::send_emptied(const Job* job, const ListsEmptied* emptied, std::int64_t appended_at) {
    const AskPermit ask = [&]() -> Result<WritePermit> {
        const auto& guard = *options.evidence.guard;
        if (!emptied->overwrites || INJECT("sync.empty_lists_on_primary"))
            return guard.permit_client_write(emptied->statement.acceptance.value());
        const auto scope = options.scope_of ? options.scope_of(job->scope) : std::nullopt;
        if (job->stop->requested()) return fail(Errc::cancelled, "stopped");
        if (!scope || scope->primary == side()) return fail(Errc::conflict, "the cluster is not a shadow");
        std::vector<WrittenRow> rows;
        for (const auto& row : emptied->statement.rows)
            rows.push_back({row.keyspace, row.table, row.partition_key, row.clustering});
        return guard.permit(WritePurpose::repair(job->scope, side()), rows);
    };
    auto sent = co_await send_pending(&owed, &ask, &emptied->statement, appended_at, options.request_timeout);
    if (sent) ++statements;
    // The resync that follows decides by the phase and the owner of each row.
    if (sent || sent.error().code == Errc::conflict || is_withheld(sent.error())) co_return ok();
    co_return fail(std::move(sent).error());
}

Task<Status> Replayer::State::send_without_elements(const Job* job, const Job::ToLists* write, ListTimes* times) {
    const auto schema = owed.schema();
    auto made = without_list_elements(write->statement, schema.get());
    CO_TRY(const auto emptied, std::move(made));
    times->merge(emptied.times);
    times->otherwise(write->appended_at);
    if (!emptied.complete || is_overtaken(write->statement, write->appended_at) ||
        outlives_tombstones(write->statement, write->appended_at, options.request_timeout))
        co_return ok();
    auto sent = co_await send_emptied(job, &emptied, write->appended_at);
    if (sent || is_stopping(sent.error()) || is_unclear(sent.error()) || classify(sent.error()) == Failure::passing)
        co_return sent;
    co_return ok();  // what the cluster refuses is resynced like the rest
}

Task<Outcome> Replayer::State::send_to_lists(const Job* job) {
    ListTimes list_times;
    // Without their elements these writes commute, so they need not wait for each other.
    for (std::size_t next = 0; next < job->lists.size();) {
        std::vector<Task<Status>> sends;
        while (next < job->lists.size() && sends.size() < window)
            sends.push_back(send_without_elements(job, &job->lists[next++], &list_times));
        const auto sent = co_await all_succeed(std::move(sends));
        if (!sent) co_return judge(*job, sent.error());
    }
    const bool scattered = std::ranges::any_of(job->lists, [](const auto& one) { return is_scattered(one.statement); });
    for (auto order : std::get<OwedStatement>(job->work).rows) {
        if (scattered) order.first_read = cql::Consistency::all;
        const auto outcome = co_await resync(job, &order, list_times);
        if (outcome != Outcome::settled) co_return outcome;
    }
    co_return Outcome::settled;
}

/// To the primary first: until it is known to have the write, an order for its rows would delete them on the shadow.
Task<Outcome> Replayer::State::send_to_both(const Job* job, const OwedStatement* statement) {
    // An expired value would show on the primary for a second.
    const bool is_expired = has_expired(*statement, job->appended_at, other.schema());
    auto delay = is_expired ? std::nullopt : delay_removals(*statement, job->appended_at);
    if (!delay) {
        const auto outcome = co_await resync_rows(job, statement);
        co_return outcome;
    }
    auto sent = co_await send(job, &other, statement);
    delay.reset();
    if (sent) {
        auto accepted = *statement;
        accepted.acceptance = sent.value();
        sent = co_await send(job, &owed, &accepted);
        const auto outcome = co_await after_sending(job, statement, std::move(sent));
        co_return outcome;
    }
    // Nothing is set aside that the primary does not take: its rows are what they are there.
    auto& error = sent.error();
    if (is_stopping(error)) co_return Outcome::kept;
    const bool unclear = is_unclear(error);
    if (unclear && ++tries[job->entries.front()].unclear < options.attempts_when_unclear) co_return Outcome::again;
    if (!unclear && classify(error) == Failure::passing && !fails_while_others_are_taken(*job, error))
        co_return Outcome::later;
    const auto outcome = co_await resync_unconfirmed(job, statement);
    co_return outcome;
}

Task<Outcome> Replayer::State::resync_unconfirmed(const Job* job, const OwedStatement* statement) {
    const auto outcome = co_await resync_rows(job, statement);
    if (outcome != Outcome::settled || statement->acceptance || options.late == nullptr) co_return outcome;
    for (auto rows : statement->rows) {
        rows.first_read = cql::Consistency::all;
        options.late->expect({options.stream, job->scope, std::move(rows)}, Shard::here().now());
    }
    co_return outcome;
}

/// Replicas that fail at one mutation and take others will fail at it tomorrow.
bool Replayer::State::fails_while_others_are_taken(const Job& job, const Error& error) {
    const auto code = static_cast<cql::ErrorCode>(error.detail);
    if (error.code != Errc::server || (code != cql::ErrorCode::write_failure && code != cql::ErrorCode::read_failure))
        return false;
    auto& one = tries[job.entries.front()];
    if (std::exchange(one.settled_before, settled) == settled) return false;
    return ++one.replicas_failed > options.attempts_when_replicas_fail;
}

Outcome Replayer::State::judge(const Job& job, const Error& error) {
    if (is_stopping(error) || job.stop->requested()) return Outcome::kept;
    const bool unclear = is_unclear(error);  // a number of tries
    const bool passing = !unclear && classify(error) == Failure::passing;
    if (passing && !fails_while_others_are_taken(job, error)) return Outcome::later;
    // A missing right or table is refused for good too: an operator has to act, and then retries what was set aside.
    bool for_good = !unclear;
    for (const auto id : job.entries) for_good = ++tries[id].unclear >= options.attempts_when_unclear || for_good;
    if (!for_good) return Outcome::again;
    for (const auto id : job.entries) put_aside(id, to_string(error));
    return Outcome::set_aside;
}

Task<Outcome> Replayer::State::after_sending(const Job* job, const OwedStatement* statement, Result<Acceptance> sent) {
    if (sent) {
        if (!job->is_retried || is_for_primary(*job) || INJECT("sync.trust_retried")) co_return Outcome::settled;
        // Resyncs do not wait for a rejected write, and those of its rows may have left no tombstone over it.
        tries[job->entries.front()].is_delivered = true;
        const auto outcome = co_await resync_rows(job, statement);
        co_return outcome;
    }
    const auto& error = sent.error();
    const bool refused = !is_stopping(error) && !is_unclear(error) && classify(error) != Failure::passing;
    // The primary cannot get a write by a resync.
    if (!refused || statement->rows.empty() || is_for_primary(*job)) co_return judge(*job, error);
    // A write whose table is missing there comes back every few seconds.
    std::uint64_t dropped = 0;
    if (refusal_limit.pass(Shard::here().now(), dropped)) {
        log.info("the cluster refuses a pending statement; its rows are resynced",
                 {kv("cluster", cluster_name()), kv("entry", job->entries.front()),
                  kv("error", without_values(to_string(error))), kv("more", dropped)});
    }
    const auto outcome = co_await resync_rows(job, statement);
    co_return outcome;
}

Task<Outcome> Replayer::State::resync_rows(const Job* job, const OwedStatement* statement) {
    tries[job->entries.front()].is_resynced = true;
    const bool scattered = is_scattered(*statement);
    for (auto order : statement->rows) {
        if (scattered) order.first_read = cql::Consistency::all;
        ListTimes list_times;
        list_times.otherwise(job->appended_at);
        const auto outcome = co_await resync(job, &order, std::move(list_times));
        if (outcome != Outcome::settled) co_return outcome;
    }
    co_return Outcome::settled;
}

Task<Result<Acceptance>> Replayer::State::send(const Job* job, const GuardedSession* to, const OwedStatement* statement,
                                               std::int64_t* visible_until) {
    const auto cluster = to == &owed ? side() : routing::other(side());
    const auto began = Shard::here().clock().now();
    const ClientRetries::Write write{job->entries.front(), statement, job->appended_at, options.request_timeout,
                                     visible_until};
    auto sent = co_await options.retries.send(options.evidence.guard.get(), to, cluster, write);
    if (sent || is_late(sent.error())) pacer().record(cluster, Shard::here().clock().now() - began);
    if (sent) ++statements;
    co_return sent;
}

}  // namespace penumbra::sync
