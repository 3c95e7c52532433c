#include "control/failover/failover.h"

#include <algorithm>
#include <iterator>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <fnmatch.h>

#include "base/plural.h"
#include "control/model/listing.h"
#include "control/model/refusals.h"
#include "control/model/workflow.h"
#include "control/readiness/rights_check.h"
#include "sync/evidence/written_rows.h"

namespace penumbra::control {

using routing::ScopeId;
using routing::Side;

namespace {

/// A cluster that is silent for this long gets no shadow writes until it answers again.
constexpr Nanos kProbePatience = Millis(150);
/// For the question whether the survivor has restarted.
constexpr Nanos kRestartPatience = Seconds(1);
/// Requests to a primary that still answers, as in a drill, get this long to end.
constexpr Nanos kDrainGrace = Millis(300);

AuditEntry failover_audit(std::string reason, std::string by) {
    auto entry = done_entry("failover", std::move(by));
    entry.reason = std::move(reason);
    return entry;
}

Takeover with_new_rights(const TakeoverPtr& assessed, const routing::Scope& scope,
                         const std::vector<NewRight>& gained) {
    auto takeover = assessed ? *assessed : Takeover();
    std::vector<NewRight> its;
    std::ranges::copy_if(gained, std::back_inserter(its), [&](const NewRight& one) {
        return one.keyspace.empty() || scope.reaches_keyspace(one.keyspace);
    });
    const auto gate = to_string(MoveGate::users_ready);
    if (!its.empty() && std::ranges::count(takeover.obstacles, gate, &Obstacle::gate) == 0)
        takeover.obstacles.push_back({std::string(gate), describe(its)});
    return takeover;
}

/// The gates that make the verdict `unknown`.
std::set<std::string> gates_against_failover(const Health& health, const Takeover& takeover) {
    std::set<std::string> gates;
    if (!health.is_whole) gates.emplace(to_string(MoveGate::in_step));
    if (health.awaits_roles) gates.emplace(to_string(MoveGate::users_ready));
    for (const auto& obstacle : takeover.obstacles) gates.insert(obstacle.gate);
    return gates;
}

std::string risk_of(const FailoverReport::Item& item, const Health& health) {
    if (item.verdict <= FailoverVerdict::pending) return {};
    std::vector<std::string> causes;
    if (!health.is_whole && !health.unknown_reason.empty()) causes.push_back(health.unknown_reason);
    if (health.at_risk > 0) causes.push_back(plural(health.at_risk, "write") + " could not be applied exactly");
    if (!item.closed_gates.empty())
        causes.push_back(fmt::format("closed gates: {}", fmt::join(item.closed_gates, ", ")));
    return fmt::format("its verdict was {} ({})", to_string(item.verdict), fmt::join(causes, "; "));
}

/// Whether the migration's mark is that of its last failover.
bool is_last_failover_unsafe(const Migration& migration) {
    return migration.unsafe_failover && migration.unsafe_failover->at >= migration.sync.failed_over_at;
}

/// The reason of an audit entry: the operator's words, and what may be lost.
std::string with_possible_loss(const std::string& reason, const std::string& risk) {
    return fmt::format("{}{}the failover may have lost writes: {}", reason, reason.empty() ? "" : "; ", risk);
}

}  // namespace

Task<Status> Failover::load() {
    AWAIT_VALUE(auto record, book_.on_store(&StateStore::failover));
    // In a fleet the decision is the fleet's record, which is written second.
    if (with_.others)
        std::erase_if(record.scopes,
                      [&](ScopeId id) { return with_.others->phase_of(id) != phase_after_failover(record.to); });
    co_return co_await store(apply(record), failover_audit("continued after a restart", {}));
}

Task<Status> Failover::start(routing::Phase default_phase, std::set<ScopeId> arrived) {
    std::map<ScopeId, Side> unfinished;
    const auto look = [&](ScopeId id, routing::Phase phase, bool has_failed_over) {
        const auto pending = with_.owed.of(routing::primary_of(phase), id);
        if (routing::is_shadowed(phase) && !replay_.is_failing_over(id) && pending.entries > pending.set_aside &&
            (has_failed_over || pending.tagged(sync::tag::kEffect) > 0))
            unfinished[id] = routing::primary_of(phase);
    };
    look(routing::kDefaultScope, default_phase, false);
    for (const auto& [id, migration] : book_.all()) {
        look(id, migration.phase, migration.sync.failed_over_at.has_value());
        if (migration.sync.is_promoting && arrived.contains(id) && !replay_.is_failing_over(id))
            unfinished[id] = routing::primary_of(migration.phase);
    }
    for (const auto& [id, primary] : unfinished) {
        replay_.set_failing_over(id, true);
        AWAIT_OK(with_.data_plane.pause(Scopes(1, id), routing::other(primary), kDrainGrace));
        gate_.spawn(promote(id, primary));
    }
    co_return ok();
}

Task<void> Failover::stop() {
    gate_.close();
    for (const auto& [scope, is_wanted] : promoting_) *is_wanted = false;
    replay_.changed().notify();
    co_await gate_.drained();
}

Result<Failover::Scopes> Failover::select(const std::vector<std::string>& names) const {
    std::set<ScopeId> chosen;
    if (names.empty()) {
        for (const auto& [id, migration] : book_.all()) chosen.insert(id);
    }
    for (const auto& name : names) {
        const auto add_if = [&](const auto& matches) {
            bool any = false;
            for (const auto& one : book_.all()) {
                if (!matches(one.second)) continue;
                chosen.insert(one.first);
                any = true;
            }
            return any;
        };
        const auto fits = [&](const std::string& text) {
            return text == name || ::fnmatch(name.c_str(), text.c_str(), 0) == 0;
        };
        if (!add_if([&](const Migration& one) { return one.name == name; }) && !add_if([&](const Migration& one) {
                return fits(one.name) || std::ranges::any_of(one.scope.tenants, fits);
            }))
            return fail(Errc::not_found, fmt::format("'{}' matches no migration and no tenant; nothing changed", name));
    }
    return Scopes(chosen.begin(), chosen.end());
}

FailoverReport::Item Failover::assess(const Migration& migration, Side to, const std::vector<NewRight>& gained) const {
    using enum FailoverVerdict;
    const auto health = health_.of(migration);
    const auto survivor = routing::to_string(to);
    Takeover takeover;
    const auto item = [&](FailoverReport::Verdict verdict, std::string detail) {
        const bool counts = verdict != already;
        return FailoverReport::Item{migration,
                                    verdict,
                                    counts ? health.pending : 0,
                                    counts ? health.at_risk : 0,
                                    std::move(detail),
                                    false,
                                    health.is_served,
                                    health.sync,
                                    takeover.obstacles};
    };
    // No verify can confirm a phase from a backup without the other cluster, so the operator's choice does.
    const bool needs_confirmation = migration.sync.is_unconfirmed && health.sync == SyncState::unknown &&
                                    health_.state_of(routing::other(to)) != ClusterState::up;
    if (routing::primary_of(migration.phase) == to && !needs_confirmation)
        return item(already, fmt::format("the {} is already its primary", survivor));
    if (routing::primary_of(migration.phase) != to && health.is_copied)
        takeover = with_new_rights(health.takeover, migration.scope, gained);
    auto outlook = failover_outlook(health, takeover, to);
    auto assessed = item(outlook.verdict, std::move(outlook.detail));
    assessed.closed_gates = gates_against_failover(health, takeover);
    assessed.risk = risk_of(assessed, health);
    return assessed;
}

FailoverReport::Item Failover::judge(const Migration& migration, const FailoverOrder& order,
                                     const std::vector<NewRight>& gained, bool has_failed_sample) const {
    auto item = assess(migration, order.to, gained);
    if (!item.can_move()) return item;
    if (has_failed_sample && item.verdict < FailoverVerdict::unknown) {
        item.verdict = FailoverVerdict::unknown;
        item.detail = fmt::format("the {} could not be compared with the primary", routing::to_string(order.to));
        item.closed_gates.emplace(to_string(MoveGate::in_step));
        item.risk = risk_of(item, health_.of(migration));
    }
    if (const auto holds = check_expectation(order.expectation, migration.name, item.situation()); !holds) {
        item.refusal = holds.error().what;
    } else if (requires_force(item.verdict) && !order.force) {
        item.lacks_force = true;
        item.refusal = fmt::format("{} requires --force, because its verdict is {}: {}", migration.name,
                                   to_string(item.verdict), item.detail);
    }
    return item;
}

Task<void> Failover::report_refusals(const FailoverOrder* order, FailoverReport* report) {
    std::vector<std::string> refusals;
    auto entry = failover_audit(order->reason, order->by);
    for (const auto& item : report->items) {
        if (item.refusal.empty()) continue;
        // One entry covers them all, so that thousands of writes to the store do not delay the next attempt.
        entry.migration = refusals.empty() ? item.before.name : "";
        refusals.push_back(item.refusal);
    }
    if (refusals.empty()) co_return;
    entry.forced = order->force;
    entry.outcome = "refused";
    entry.error = first_items(refusals, 1);
    if (const auto moved = std::ranges::count_if(report->items, &FailoverReport::Item::is_moved); moved > 0)
        entry.error +=
            fmt::format(". The command has moved {}", plural(static_cast<std::uint64_t>(moved), "other migration"));
    if (!report->error) report->error = Error(Errc::conflict, entry.error);
    const auto stored = co_await book_.on_store(&StateStore::begin_audit, entry);
    if (!stored) log_.error("cannot store the outcome of a command", {kv("error", stored.error())});
}

Task<Status> Failover::sample(const FailoverOrder* order) {
    // It takes about ten reads in a row to confirm a loss, and each may have to be prepared.
    const auto patience =
        Seconds(1) + 20 * std::max(with_.source.status().round_trip, with_.target.status().round_trip);
    auto& primary = with_.cluster(routing::other(order->to));
    if (primary.is_up() && !order->dry_run) co_await primary.check(kProbePatience);
    auto chosen = select(order->names);
    if (!chosen) co_return ok();
    auto& scopes = chosen.value();
    std::erase_if(scopes, [&](ScopeId id) {
        return !primary.is_up() || routing::primary_of(book_.find(id)->phase) == order->to;
    });
    const auto size = order->dry_run ? sync::SampleSize::thin : sync::SampleSize::regular;
    co_return co_await losses_.check(std::move(scopes), size, patience);
}

Task<Result<FailoverReport>> Failover::run(FailoverOrder order) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return stopping();
    const auto began = Shard::here().clock().now();
    if (health_.state_of(order.to) == ClusterState::down) co_await with_.cluster(order.to).check(Seconds(1));
    if (const auto state = health_.state_of(order.to); state != ClusterState::up)
        co_return fail(Errc::unavailable, fmt::format("the {} is {}, so it cannot become the primary; nothing changed",
                                                      routing::to_string(order.to), to_string(state)));
    co_await restarts_.check(order.to, kRestartPatience);
    const auto sampled = co_await sample(&order);
    // The proof stands if the sample has only run out of its short time, or if the primary is in trouble itself.
    const auto primary = with_.cluster(routing::other(order.to)).status();
    const bool has_failed_sample =
        !sampled && sampled.error().code != Errc::timeout && primary.nodes_up == primary.nodes;
    const auto gained = co_await refresh_(order.to, order.dry_run);
    CO_TRY(const auto chosen, select(order.names));
    FailoverReport report;
    Scopes moving;
    std::map<ScopeId, std::uint64_t> listed_before;
    for (const auto id : chosen) {
        report.items.push_back(judge(*book_.find(id), order, gained, has_failed_sample));
        auto& item = report.items.back();
        if (item.can_move()) moving.push_back(id);
        if (item.verdict <= FailoverVerdict::unknown && !sampled)
            item.detail += "; the sample of its rows is incomplete: " + sampled.error().what;
        listed_before[id] = health_.of(*book_.find(id)).at_risk_listed;
    }
    if (order.dry_run) co_return report;
    if (moving.empty()) {
        co_await report_refusals(&order, &report);
        co_return report;
    }

    // The verdict that counts is the one at the decision, when the migration's requests are paused.
    const MayMove may_move = [this, &report, &gained, &order, has_failed_sample](const Migration& migration) {
        // select() has sorted the items.
        const auto id_of = [](const FailoverReport::Item& item) { return item.before.id; };
        auto& known = *std::ranges::lower_bound(report.items, migration.id, {}, id_of);
        auto now = judge(migration, order, gained, has_failed_sample);
        if (!now.can_move() || !now.risk.empty() || !known.risk.empty()) known = std::move(now);
        return known.can_move() ? std::optional(known.risk) : std::nullopt;
    };
    auto audit = failover_audit(order.reason, order.by);
    audit.forced = order.force;
    const auto moved = co_await move(moving, order.to, audit, may_move);
    Status done = ok();
    if (moved) {
        done = co_await confirm(moving, order.to, audit);
    } else {
        done = fail(moved.error());
    }
    // Once a migration has moved, the operator needs its verdict whatever else has failed.
    const auto has_moved = [&](ScopeId id) {
        const auto* after = book_.find(id);
        return after && routing::primary_of(after->phase) == order.to && !after->sync.is_unconfirmed;
    };
    if (!done && std::ranges::none_of(moving, has_moved)) co_return fail(done.error());
    if (!done) report.error = done.error();
    if (std::ranges::any_of(moving, has_moved)) ++by_operator_;
    co_await wait_until_served(moving);
    for (auto& item : report.items) {
        const auto* after = book_.find(item.before.id);
        if (!after || !item.can_move()) continue;
        // Another command has ended its shadowing meanwhile.
        if (!has_moved(after->id) && !routing::is_shadowed(after->phase)) item = assess(*after, order.to, gained);
        const auto health = health_.of(*after);
        item.is_moved = item.can_move() && has_moved(after->id);
        item.is_served = health.is_served;
        if (!item.is_moved) continue;
        if (item.is_served)
            item.at_risk = health.at_risk_listed - std::min(health.at_risk_listed, listed_before[after->id]);
        if (!item.risk.empty()) continue;
        if (after->unsafe_failover && after->unsafe_failover != item.before.unsafe_failover) {
            item.verdict = item.at_risk > 0 ? FailoverVerdict::at_risk : FailoverVerdict::unknown;
            item.risk = item.detail = after->unsafe_failover->why;
        } else if (item.is_served && item.pending > 0) {
            item.detail = "its pending writes were applied";
        }
    }
    co_await report_refusals(&order, &report);
    report.took = Shard::here().clock().now() - began;
    co_return report;
}

Task<Status> Failover::confirm(Scopes scopes, Side primary, AuditEntry audit) {
    const Event confirmed = event::PhaseConfirmed{};
    for (const auto id : scopes) {
        const auto* migration = book_.find(id);
        if (!migration || !migration->sync.is_unconfirmed || routing::primary_of(migration->phase) != primary) continue;
        const std::string risk = "its phase came from a backup or an empty state, so its verdict was unknown";
        auto entry = audit;
        entry.migration = migration->name;
        entry.from = entry.to = migration->phase;
        entry.reason = with_possible_loss(audit.reason, risk);
        AWAIT_OK(book_.on_store(&StateStore::begin_audit, entry));
        book_.note(id, event::FailoverWasUnsafe{risk});
        AWAIT_OK(book_.apply(id, confirmed));
        co_await routes_.publish();
    }
    co_return ok();
}

Task<void> Failover::close_unbuilt(ScopeId scope, Side to) {
    const Scopes one{scope};
    const auto before = book_.service.unready;
    co_await routes_.prepare(to, one);
    if (book_.service.unready != before) co_await routes_.publish();
}

Task<Status> Failover::force(ScopeId scope, Side to) {
    const Scopes one{scope};
    const MayMove always = [this, to](const Migration& migration) { return assess(migration, to, {}).risk; };
    AWAIT_OK(move(one, to, std::nullopt, always));
    co_await wait_until_served(one);
    co_return ok();
}

Task<void> Failover::wait_until_served(Scopes scopes) {
    const auto by = Deadline::in(Shard::here().clock(), Seconds(5));
    for (const auto scope : scopes) {
        const auto is_served = [this, scope] { return !promoting_.contains(scope) || gate_.is_closed(); };
        co_await replay_.changed().wait_until(by, is_served);
    }
}

bool Failover::is_lost(Side side) const {
    // If both clusters are unreachable, the fault is most likely here.
    return !with_.cluster(side).is_up() && health_.state_of(routing::other(side)) == ClusterState::up &&
           (!with_.others || with_.others->agree_that_down(side));
}

bool Failover::may_move_automatically(const Migration& migration, Side to) const {
    return routing::primary_of(migration.phase) != to && health_.of(migration).why_not_armed.empty();
}

void Failover::log_unarmed(Side lost) {
    const auto stays = [lost](const auto& one) {
        return routing::is_shadowed(one.second.phase) && routing::primary_of(one.second.phase) == lost;
    };
    const auto first = std::ranges::find_if(book_.all(), stays);
    if (first == book_.all().end()) return;
    log_.limited(unarmed_limit_, Shard::here().now())
        .warn("the automatic failover leaves migrations without a database; `penumbra failover` can move them",
              {kv("migrations", std::ranges::count_if(book_.all(), stays)), kv("first", first->second.name),
               kv("why", health_.of(first->second).why_not_armed)});
}

Task<Deadline> Failover::poll() {
    Deadline next;
    const auto after = health_.failover_policy().after;
    for (const auto lost : routing::kSides) {
        auto& since = down_since_[static_cast<std::size_t>(lost)];
        const auto to = routing::other(lost);
        if (!is_lost(lost)) {
            since.reset();
            continue;
        }
        if (!since) since = Shard::here().now();
        if (after == Nanos(0)) continue;
        if (const Deadline due{*since + after}; !due.passed(Shard::here().now())) {
            next = next.or_sooner(due);
            continue;
        }
        if (!restarts_.is_checked(to)) continue;
        Scopes scopes;
        for (const auto& [id, migration] : book_.all()) {
            if (may_move_automatically(migration, to)) scopes.push_back(id);
        }
        if (scopes.empty()) {
            log_unarmed(lost);
            next = next.or_sooner({Shard::here().now() + kUnarmedLogInterval});
            continue;
        }
        since.reset();
        next = {Shard::here().now()};  // The wait begins again for the migrations that stay.
        auto audit = failover_audit(
            fmt::format("automatic: the {} was down for {} s", routing::to_string(lost), after / Seconds(1)), {});
        const MayMove may_move = [this, lost, to](const Migration& migration) {
            const bool is_due = is_lost(lost) && restarts_.is_checked(to) && may_move_automatically(migration, to);
            return is_due ? std::optional(assess(migration, to, {}).risk) : std::nullopt;
        };
        const auto moved = co_await move(std::move(scopes), to, std::move(audit), may_move);
        if (!moved) {
            log_.error("an automatic failover failed", {kv("error", moved.error())});
        } else if (moved.value() == 0) {
            log_.warn("an automatic failover was called off, because its conditions ended", {kv("to", to)});
        } else {
            ++automatic_;
        }
    }
    co_return next;
}

Task<Result<std::size_t>> Failover::move(Scopes scopes, Side to, std::optional<AuditEntry> audit, MayMove may_move) {
    const auto turn = co_await turns_.take(SIZE_MAX);
    auto& lost = with_.cluster(routing::other(to));
    if (lost.is_up()) co_await lost.check(kProbePatience);
    AWAIT_VALUE(const auto announced,
                routes_.record.announce(scopes, phase_after_failover(to), RecordKeeper::Urgency::failover));
    co_await routes_.prepare(to, scopes);
    std::size_t count = 0;
    while (!scopes.empty()) {
        FailoverRecord record{to, std::exchange(scopes, {}), Shard::here().clock().wall_micros()};
        // A migration in the middle of an ordinary change follows when that has ended.
        if (const auto changing = book_.changing(); changing && std::erase(record.scopes, *changing) > 0)
            scopes.push_back(*changing);
        std::erase_if(record.scopes, [&](ScopeId id) {
            const auto* migration = book_.find(id);
            return !migration || !routing::is_shadowed(migration->phase) ||
                   routing::primary_of(migration->phase) == to || !may_move(*migration);
        });
        if (record.scopes.empty()) {
            const auto has_ended = [&] { return scopes.empty() || book_.changing() != scopes.front(); };
            co_await book_.changed().wait_until(Deadline::never(), has_ended);
            continue;
        }
        const auto paused_at = Shard::here().clock().now();
        AWAIT_VALUE(const bool is_decided, decide(&record, may_move));
        if (!is_decided) {
            scopes.insert(scopes.end(), record.scopes.begin(), record.scopes.end());
            continue;
        }
        const auto moved = apply(record);
        count += moved.size();
        co_await routes_.publish();
        log_.warn("failover", {kv("to", to), kv("migrations", moved.size()), kv("epoch", record.epoch),
                               kv("paused_us", (Shard::here().clock().now() - paused_at) / Micros(1))});
        for (const auto id : moved) gate_.spawn(promote(id, to));
        auto stored = co_await store(moved, audit);
        if (!stored)
            co_return fail(std::move(stored).error().in("the failover is in effect, but its details are not stored"));
    }
    co_return count;
}

Task<Result<bool>> Failover::decide(FailoverRecord* record, MayMove may_move) {
    const auto lost = routing::other(record->to);
    Scopes interrupted;
    for (const auto id : record->scopes) {
        replay_.set_failing_over(id, true);
        jobs_.request_stop(id);
        if (const auto earlier = promoting_.extract(id)) {
            *earlier.mapped() = false;
            replay_.changed().notify();
            interrupted.push_back(id);
        }
    }
    auto done =
        co_await with_.data_plane.pause(record->scopes, lost, with_.cluster(lost).is_up() ? kDrainGrace : Nanos(0));
    // The record before this one may not be applied to its migrations yet.
    if (done) done = co_await book_.flush();
    const auto paused = record->scopes;
    for (const auto id : paused) {
        const auto risk = book_.find(id) ? may_move(*book_.find(id)) : std::nullopt;
        if (!risk) std::erase(record->scopes, id);
        if (risk && !risk->empty()) record->risks[id] = *risk;
    }
    const bool is_unchanged = record->scopes.size() == paused.size();
    if (done && is_unchanged) {
        const auto epoch = co_await book_.on_store(&StateStore::set_failover, *record);
        if (epoch) {
            book_.epoch = record->epoch = epoch.value();
        } else {
            done = fail(epoch.error());
            // A commit that failed may still be found by a restart.
            const auto cleared = co_await book_.on_store([](StateStore& store) { return store.set_failover({}); });
            if (!cleared)
                log_.error("the state store does not accept writes; fix it before a restart",
                           {kv("error", cleared.error())});
        }
    }
    if (done && is_unchanged && with_.others)
        done = co_await with_.others->fail_over(record->scopes, phase_after_failover(record->to));
    if (done && is_unchanged) co_return true;
    for (const auto id : paused) {
        if (std::ranges::count(interrupted, id) > 0) {
            gate_.spawn(promote(id, lost));
            continue;
        }
        replay_.set_failing_over(id, false);
        co_await with_.data_plane.resume(id);
    }
    if (done) co_return false;
    co_return fail(std::move(done).error().in("the failover did not take effect"));
}

Failover::Scopes Failover::apply(const FailoverRecord& record) {
    Scopes changed;
    const bool is_fleet = with_.others != nullptr;
    const sync::WrittenRows awaited(known_tables(book_.tables(), with_.schemas()), {},
                                    is_fleet ? with_.others->awaited_tables() : sync::TableKeys());
    for (const auto id : record.scopes) {
        const auto* migration = book_.find(id);
        if (!migration || migration->epoch >= record.epoch) continue;
        event::FailedOver failover{record.to, record.epoch, is_fleet, is_fleet && with_.others->awaits_journal(id)};
        if (failover.journal_is_missing) failover.rows = awaited.of(id, migration->scope);
        book_.note(id, failover, record.at);
        if (const auto risk = record.risks.find(id); risk != record.risks.end())
            book_.note(id, event::FailoverWasUnsafe{risk->second}, record.at);
        changed.push_back(id);
    }
    return changed;
}

Task<Status> Failover::store(Scopes scopes, std::optional<AuditEntry> audit) {
    std::vector<AuditEntry> entries;
    for (const auto id : audit ? scopes : Scopes()) {
        const auto* migration = book_.find(id);
        auto& entry = entries.emplace_back(*audit);
        entry.migration = migration->name;
        entry.from = migration->last_switch->from;
        entry.to = migration->phase;
        if (is_last_failover_unsafe(*migration))
            entry.reason = with_possible_loss(entry.reason, migration->unsafe_failover->why);
    }
    auto auditing = book_.on_store([entries](StateStore& store) -> Status {
        for (const auto& entry : entries) {
            TRY(store.begin_audit(entry));
        }
        return ok();
    });
    auto stored = co_await std::move(auditing);
    if (stored) stored = co_await book_.flush();
    co_return stored;
}

Task<void> Failover::promote(ScopeId scope, Side primary) {
    const auto is_wanted = promoting_[scope] = std::make_shared<std::atomic<bool>>(true);
    const std::function<bool()> ask = [is_wanted] { return is_wanted->load(); };
    auto promoted = co_await with_.promote(scope, primary, ask);
    while (!promoted && *is_wanted) {
        log_.error("pending writes cannot be applied to the new primary; retrying", {kv("error", promoted.error())});
        co_await sleep(Seconds(1));
        promoted = co_await with_.promote(scope, primary, ask);
    }
    if (!*is_wanted) co_return;
    promoting_.erase(scope);
    replay_.set_failing_over(scope, false);
    const auto* migration = book_.find(scope);
    if (promoted.value().at_risk > 0)
        log_.warn(
            "writes are at risk; `penumbra at-risk list` shows them",
            {kv("migration", migration ? migration->name : "all others"), kv("writes", promoted.value().at_risk)});
    book_.note(scope, event::PromotionEnded{promoted.value().has_gaps});
    const auto loss = note_inexact_promotion(scope, promoted.value());
    co_await with_.data_plane.resume(scope);
    auto stored = co_await book_.flush();
    if (stored && loss) {
        const auto audited = co_await book_.on_store(&StateStore::begin_audit, *loss);
        if (!audited) stored = fail(audited.error());
    }
    if (!stored) log_.error("cannot store the sync state of a migration", {kv("error", stored.error())});
}

std::optional<AuditEntry> Failover::note_inexact_promotion(ScopeId scope, const sync::Promotion& promotion) {
    const auto* migration = book_.find(scope);
    if (!migration || (promotion.at_risk == 0 && !promotion.has_gaps) || is_last_failover_unsafe(*migration))
        return std::nullopt;
    const std::string risk = "some pending writes were not applied exactly";
    book_.note(scope, event::FailoverWasUnsafe{risk});
    auto entry = done_entry("at-risk add", "penumbra", migration->name);
    entry.reason = with_possible_loss({}, risk);
    return entry;
}

void Failover::collect(metrics::MetricWriter& out) const {
    constexpr std::string_view kHelp = "Failovers. One failover can cover many migrations.";
    out.counter("penumbra_failovers_total", kHelp, by_operator_, {{"trigger", "operator"}});
    out.counter("penumbra_failovers_total", kHelp, automatic_, {{"trigger", "automatic"}});
}

}  // namespace penumbra::control
