#include "control/rollout/wave_mover.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "config/codec.h"
#include "control/model/unmeasured.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

namespace {

/// In units of RolloutTiming::patience. A cluster that is slow for longer needs an operator, who may have left.
constexpr int kMeasurementPatience = 10;

/// The job that is due before the next change. A shadow in shadow_sync is a standby, so that goal requires proof.
std::optional<JobKind> job_before(const GateResult* gate, const Health& health, bool needs_proof, bool is_preloaded) {
    // An incomplete sample closes in_step without a doubt, and no verify opens it.
    const bool is_proven = health.is_verified && health.is_whole && !health.is_in_doubt;
    const bool is_about_rows =
        gate != nullptr && (gate->gate == MoveGate::copied || gate->gate == MoveGate::verified ||
                            (gate->gate == MoveGate::in_step && !is_proven) ||
                            (gate->gate == MoveGate::journal_drained && health.is_primary_suspect));
    if (!is_about_rows && !(needs_proof && (health.is_in_doubt || health.next_job == NextJob::repair)))
        return std::nullopt;
    return gate != nullptr && gate->gate == MoveGate::copied && !is_preloaded ? JobKind::copy : JobKind::verify;
}

bool opens_unaided(const GateResult& gate) {
    return gate.gate == MoveGate::journal_drained || gate.gate == MoveGate::no_job_running ||
           (gate.gate == MoveGate::indexes_built && !is_unmeasured(gate));
}

/// Empty if the job has done its work.
std::string job_obstacle(const JobRecord& job) {
    const auto what = fmt::format("the {} of {}", to_string(job.kind), job.migration);
    if (job.state == JobState::cancelled) return what + " was cancelled";
    if (job.state != JobState::done) return fmt::format("{} failed: {}", what, job.error);
    if (job.kind == JobKind::copy || job.report.differences <= job.report.repaired) return {};
    return fmt::format("{} left {} differences", what, job.report.differences - job.report.repaired);
}

bool may_have_rows(const Migration& migration) {
    const bool is_unread = migration.phase == routing::Phase::source_only || migration.sync.is_partial;
    return is_unread || migration.copy.rows > 0 || migration.verify.rows > 0 ||
           (migration.sync.full_verify && migration.sync.full_verify->rows > 0) || migration.scope.all_tenants() ||
           migration.sync.failed_over_at;
}

std::string no_rows_text(const std::string& migration) {
    return fmt::format(
        "the tenants of {0} match no row, and the rollout has moved none. If they are misspelt, run `penumbra cancel "
        "{0}` and edit the migration. If "
        "they have no rows yet, add --allow-empty",
        migration);
}

}  // namespace

Task<bool> WaveMover::matches_no_row(Migration migration) {
    auto& source = coordinator_.surroundings().source;
    const auto schema = source.schema();
    if (may_have_rows(migration) || !schema) co_return false;
    std::size_t selected = rollout_.plan.there_before;
    for (const auto& wave : rollout_.plan.waves) {
        for (const auto& name : wave.names) {
            if (const auto other = coordinator_.find(name); other && may_have_rows(other.value())) co_return false;
            ++selected;
        }
    }
    // Scripts shadow a new tenant before its first write. That is a step of its move, and not the end.
    if (selected == 1 && migration.purpose == Purpose::move && rollout_.spec.goal != routing::Phase::target_primary)
        co_return false;
    const auto& options = coordinator_.options();
    const auto by = Deadline::in(Shard::here().clock(), options.look_timeout);
    const auto tables = sync::tables_in_scope(*schema, migration.scope, options.tenant_column);
    for (const auto* table : tables) {
        RowQuestion any_row;
        any_row.keyspace = table->keyspace;
        any_row.table = table->name;
        const auto found = co_await source.find_row(std::move(any_row), by);
        if (!found || found.value()) co_return true;
    }
    co_return false;
}

bool WaveMover::is_in_window() const {
    const auto now = Shard::here().clock().wall_micros();
    const auto& windows = rollout_.spec.windows;
    return windows.empty() || std::ranges::any_of(windows, [now](const TimeWindow& one) { return one.contains(now); });
}

ChangeOrder WaveMover::order_for(const WaveMember& member, routing::Phase to) const {
    ChangeOrder order;
    order.migration = member.name;
    order.to = to;
    order.by = rollout_.by;
    order.reason = fmt::format("rollout {}", rollout_.id);
    return order;
}

bool WaveMover::wait(WaveMember& member, const std::string& why, bool is_endless) {
    const auto now = Shard::here().clock().now();
    if (!member.waits_since) {
        member.waits_since = now;
        rollout_.add({RolloutEvent::Kind::waiting, fmt::format("{}: {}", member.name, why)});
    }
    const bool is_early = now - *member.waits_since < timing_.patience;
    member.next_step_at = now + timing_.gate_retry * (is_early ? 1 : 20);
    return is_early || is_endless;
}

bool WaveMover::await_measurement(WaveMember& member, const GateResult* gate) {
    if (gate == nullptr || !is_unmeasured(*gate)) return false;
    const auto now = Shard::here().clock().now();
    if (!slowness_ || now > slowness_->pause_ends_at + 2 * timing_.patience)
        slowness_ = Slowness{now, now, std::nullopt, 0};
    const auto waited = now - slowness_->since;
    const auto limit = kMeasurementPatience * timing_.patience;
    slowness_->pause_ends_at = now;
    if (waited >= limit && !rollout_.spec.waits) return false;
    slowness_->pause_ends_at += std::min<Nanos>(std::max<Nanos>(waited, 4 * timing_.gate_retry), timing_.patience / 2);
    slowness_->next_member = static_cast<std::size_t>(&member - rollout_.members.data()) + 1;
    member.waits_since.reset();
    if (std::exchange(slowness_->gate, gate->gate) != gate->gate) {
        const auto left = config::print_duration(std::chrono::ceil<Seconds>(limit - waited));
        rollout_.add(
            {RolloutEvent::Kind::waiting, fmt::format("{}: {}: {}; trying again{}", member.name, to_string(gate->gate),
                                                      gate->detail, rollout_.spec.waits ? "" : " for " + left)});
    }
    return true;
}

bool WaveMover::is_due(const WaveMember& member) const {
    const auto now = Shard::here().clock().now();
    return now >= member.next_step_at && (!slowness_ || now >= slowness_->pause_ends_at);
}

void WaveMover::fail_member(WaveMember& member, const Error& error) const {
    // What a stopping process refuses is left to the next one.
    if (stop_.requested()) return;
    member.state = MemberState::failed;
    member.code = error.code;
    member.why = error.what;
}

void WaveMover::wait_or_fail(WaveMember& member, const Error& error) {
    const bool may_pass = error.code == Errc::shutting_down || error.code == Errc::overloaded ||
                          error.code == Errc::unavailable || error.code == Errc::closed;
    if (!may_pass || !wait(member, error.what, false)) fail_member(member, error);
}

Task<bool> WaveMover::change(WaveMember* member, ChangeOrder order) {
    // A loss that is scattered over the ring affects all tenants, so the switches of a minute share a dense sample.
    const bool shares_sample = sampled_at_ && Shard::here().now() < *sampled_at_ + Seconds(60);
    if (shares_sample) order.sample = sync::SampleSize::of_wave;
    auto report = co_await coordinator_.change(std::move(order));
    if (!report.refusal) {
        if (!shares_sample && report.to == routing::Phase::target_primary) sampled_at_ = Shard::here().now();
        member->reached = report.to;
        member->tried.clear();
        slowness_.reset();
        member->waits_since.reset();
        report.gates.clear();
        rollout_.add({RolloutEvent::Kind::change, member->name, std::move(report)});
        co_return true;
    }
    const auto* gate = deciding_gate(report.gates);
    if (await_measurement(*member, gate)) co_return false;
    if (gate && opens_unaided(*gate) && wait(*member, gate->detail, false)) co_return false;
    wait_or_fail(*member, *report.refusal);
    if (member->state == MemberState::failed) member->refusal = std::move(report);
    co_return false;
}

Task<bool> WaveMover::see_job(WaveMember* member, Migration migration) {
    const auto running = coordinator_.job_of(migration);
    if (member->job && (!running || running->record.id != *member->job)) {
        const auto ended = co_await coordinator_.job(*member->job);
        if (!ended) wait_or_fail(*member, ended.error());
        if (!ended || ended.value().record.state == JobState::running) co_return false;
        const auto obstacle = job_obstacle(ended.value().record);
        if (member->owns_job && !obstacle.empty()) {
            fail_member(*member, Error(Errc::conflict, obstacle));
            co_return false;
        }
        auto shown = ended.value();
        shown.record.report.samples.clear();
        rollout_.add({RolloutEvent::Kind::job, member->name, std::nullopt, std::move(shown)});
        member->job.reset();
        member->owns_job = false;
    }
    if (running) member->job = running->record.id;
    co_return !running;
}

Task<std::optional<JobKind>> WaveMover::advance(WaveMember* member) {
    const auto& spec = rollout_.spec;
    const auto& clock = Shard::here().clock();
    for (bool has_changed = true; has_changed && may_advance();) {
        const auto found = coordinator_.find(member->name);
        if (!found) {
            fail_member(*member, found.error());
            break;
        }
        const auto phase = found.value().phase;
        if (phase < member->reached) {
            fail_member(*member, Error(Errc::conflict, fmt::format("{} was moved back to {} during the rollout",
                                                                   member->name, routing::to_string(phase))));
            break;
        }
        member->reached = phase;
        const auto goal = spec.goal_of(found.value());
        if (phase >= goal) {
            member->state = MemberState::arrived;
            break;
        }
        if (spec.timeout > Millis(0) && time_left_ <= Nanos(0)) {
            member->state = MemberState::returning;
            member->why =
                fmt::format("not in {} after {}", routing::to_string(goal), config::print_duration(spec.timeout));
            member->waits_since.reset();
            member->next_step_at = {};
            break;
        }
        const bool is_free = co_await see_job(member, found.value());
        if (!is_free || !is_due(*member)) break;

        const auto next = *routing::next(phase);
        auto order = order_for(*member, next);
        // After an operator's switch, the same step could lead backwards.
        order.expectation = Situations{{member->name, {phase}}};
        order.dry_run = true;
        const auto looked = co_await coordinator_.change(order);
        const auto* gate = deciding_gate(looked.gates);
        if (await_measurement(*member, gate)) break;
        const auto now = coordinator_.find(member->name);
        const auto health = now ? coordinator_.health().of(now.value()) : Health();
        const auto kind =
            job_before(gate, health, !gate && next == goal && next == routing::Phase::shadow_sync, spec.is_preloaded);
        if (kind && !member->tried.contains(*kind)) co_return kind;
        if (now && !gate && next == goal && next != routing::Phase::shadow_async && !spec.allows_empty) {
            const bool is_unmatched = co_await matches_no_row(now.value());
            // The tenant may have got its first rows since the last verify.
            if (is_unmatched && !member->tried.contains(JobKind::verify)) co_return JobKind::verify;
            if (is_unmatched) {
                fail_member(*member, Error(Errc::conflict, no_rows_text(member->name)));
                break;
            }
        }
        if (next == goal && rollout_.plan.waves[rollout_.wave].prepares) {
            member->state = MemberState::arrived;
            break;
        }
        // New rights require an operator's decision, which a rollout that waits would not ask for.
        const bool is_endless = spec.waits && !kind && !(gate && gate->remedy == Remedy::decide_rights);
        if (gate && (is_endless || opens_unaided(*gate) || clock.now() < lenient_until_) &&
            wait(*member, gate->detail, is_endless))
            break;
        if (!gate && next == routing::Phase::target_primary && !is_in_window()) {
            awaits_window_ = wait(*member, "the next switch window has not started", true);
            break;
        }
        // Also at a gate that stays closed: the refusal then names it, and the audit log keeps it.
        order.dry_run = false;
        if (may_advance()) has_changed = co_await change(member, std::move(order));
    }
    co_return std::nullopt;
}

Task<void> WaveMover::start_job(WaveMember* member, JobKind kind) {
    const auto& spec = rollout_.spec;
    const PaceChange pace{std::nullopt, spec.rows_per_second, spec.parallelism};
    // Penumbra would repair a shadow that lacks proof by itself. Known differences are the operator's decision.
    const auto found = coordinator_.find(member->name);
    const bool lacks_proof = found && has_repairable_rows(found.value().sync.doubts);
    const bool repairs = kind == JobKind::verify && (spec.repairs || lacks_proof);
    const auto mandate = !spec.repairs         ? RepairMandate::automatic
                         : spec.discards_newer ? RepairMandate::discard_newer
                                               : RepairMandate::keep_newer;
    const VerifyExtent extent{.skips_proven_rows = true};
    const auto started =
        co_await coordinator_.start_job(member->name, kind, repairs, pace, rollout_.by, mandate, extent);
    if (started) {
        member->job = started.value().record.id;
        member->owns_job = true;
        member->tried.insert(kind);
        member->waits_since.reset();
    } else if (started.error().code != Errc::conflict || !wait(*member, started.error().what, false)) {
        // A conflict is another job or a failover, which the next step sees.
        wait_or_fail(*member, started.error());
    }
}

Task<void> WaveMover::go_back(WaveMember* member) {
    const auto cause = member->why;
    const auto goal = routing::to_string(member->back_to);
    for (bool has_changed = true; has_changed && !stop_.requested() && rollout_.is_active();) {
        if (!is_due(*member)) break;
        const auto found = coordinator_.find(member->name);
        if (!found || found.value().phase <= member->back_to) {
            member->job.reset();
            fail_member(*member,
                        Error(Errc::timeout, fmt::format("{} was {}, and is in {} again", member->name, cause, goal)));
            co_return;
        }
        // No gate is open while a job runs.
        if (const auto job = coordinator_.job_of(found.value())) {
            const auto stopped = co_await coordinator_.stop_job(job->record.id, rollout_.by);
            if (!stopped) wait_or_fail(*member, stopped.error());
            break;
        }
        auto order = order_for(*member, routing::kPhases[static_cast<std::size_t>(found.value().phase) - 1]);
        order.reason += ": " + cause;
        order.expectation = Situations{{member->name, {found.value().phase}}};
        if (member->back_to == routing::Phase::source_only) {
            order.command = Command::cancel;
            order.to.reset();
        }
        has_changed = co_await change(member, std::move(order));
    }
    if (member->state == MemberState::failed)
        member->why = fmt::format("{} was {}, and cannot go back to {}: {}", member->name, cause, goal, member->why);
}

Task<void> WaveMover::step() {
    const auto now = Shard::here().clock().now();
    if (is_in_window()) awaits_window_ = false;
    if (counted_at_) time_left_ -= now - *counted_at_;
    counted_at_ = may_advance() && !awaits_window_ ? std::optional(now) : std::nullopt;

    std::vector<std::pair<WaveMember*, JobKind>> jobs;
    const auto first = slowness_ ? slowness_->next_member : 0;
    for (std::size_t i = 0; i < rollout_.members.size(); ++i) {
        auto& member = rollout_.members[(first + i) % rollout_.members.size()];
        std::optional<JobKind> kind;
        if (member.state == MemberState::moving) kind = co_await advance(&member);
        if (member.state == MemberState::returning) co_await go_back(&member);
        if (kind) jobs.emplace_back(&member, *kind);
    }
    for (const auto& job : jobs) {
        if (may_advance()) co_await start_job(job.first, job.second);
    }
    if (awaits_window_) counted_at_.reset();
}

Deadline WaveMover::due_after(SteadyTime began) const {
    auto due = Deadline::never();
    const auto see = [&](SteadyTime at) {
        if (at > began) due = due.or_sooner(Deadline{at});
    };
    for (const auto& member : rollout_.members) see(member.next_step_at);
    if (slowness_) see(slowness_->pause_ends_at);
    if (counted_at_ && time_left_ > Nanos(0)) see(*counted_at_ + time_left_);
    return due;
}

}  // namespace penumbra::control
