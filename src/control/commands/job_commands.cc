#include "control/commands/job_commands.h"

#include <utility>

#include <fmt/format.h>

#include "control/model/refusals.h"

namespace penumbra::control {

Status JobCommands::check_no_failover(const Migration& migration, routing::Phase phase) const {
    if (!replay_scopes_.is_failing_over(migration.id) && migration.phase == phase) return ok();
    return fail(Errc::conflict,
                fmt::format("{}: a failover is in progress; repeat the command when it has finished", migration.name));
}

Status JobCommands::check_start(const Migration& migration, JobKind kind, bool repair) const {
    if (auto allowed = may_run(kind, migration.phase); !allowed)
        return fail(std::move(allowed).error().in(migration.name));
    if (kind == JobKind::copy || repair) {
        TRY(check_confirmed(migration));
    }
    TRY(check_no_failover(migration, migration.phase));
    // A job that Penumbra has started gives way.
    if (const auto running = jobs_.running(migration.id); running && lifecycle_.has_started(*running)) return ok();
    return jobs_.check_idle(migration);
}

Task<void> JobCommands::record(const JobView& job, std::string_view command, std::string what, std::string by) {
    auto entry = done_entry(command, std::move(by), job.record.migration);
    entry.reason = fmt::format("job {}{}", job.record.id.value(), what);
    if (const auto* migration = book_.find(job.record.scope)) entry.from = migration->phase;
    return audit_.record(std::move(entry));
}

Task<Result<JobView>> JobCommands::change_pace(JobId id, PaceChange change, std::string by) {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return stopping();
    AWAIT_VALUE(auto view, jobs_.change_pace(id, change));
    const std::string_view command = change.paused ? (*change.paused ? "pause" : "resume") : "pace";
    co_await record(view, command, ", " + to_text(view.pace), std::move(by));
    co_return view;
}

Task<Result<JobView>> JobCommands::start(std::string name, JobKind kind, bool repair, PaceChange pace, std::string by,
                                         RepairMandate mandate, VerifyExtent extent) {
    AWAIT_VALUE(const auto turn, queue_.enter());
    CO_TRY(const auto migration, book_.lookup(name));
    CO_TRY(check_start(migration, kind, repair));
    if (const auto running = jobs_.running(migration.id); running && lifecycle_.has_started(*running)) {
        AWAIT_OK(jobs_.stop(migration.id, Deadline::in(Shard::here().clock(), options_.job_stop_timeout)));
    }
    const SchemaAdjuster::Intent intent(adjuster_, migration, kind);
    auto prepared = co_await adjuster_.prepare(&intent);
    if (!prepared) co_return fail(std::move(prepared).error().in(migration.name));
    // A failover does not wait for its turn.
    CO_TRY(check_no_failover(*book_.find(migration.id), migration.phase));
    CO_TRY(jobs_.check_idle(migration));
    auto entry = done_entry(to_string(kind), std::move(by), migration.name);
    entry.from = migration.phase;
    if (repair) entry.reason += ", with repair";
    if (mandate == RepairMandate::discard_newer) entry.reason += ", discards newer values";
    if (extent.sample < 1) entry.reason += fmt::format(", a sample of {:g} %", 100 * extent.sample);
    co_return co_await jobs_.start(*book_.find(migration.id), kind, repair, pace, mandate, extent, std::move(entry));
}

Task<Result<JobView>> JobCommands::stop(JobId id, std::string by) {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return stopping();
    AWAIT_VALUE(const auto view, jobs_.view(id));
    if (view.record.state != JobState::running) co_return view;
    const auto scope = view.record.scope;
    const auto deadline = Deadline::in(Shard::here().clock(), options_.job_stop_timeout);
    // Otherwise the doubt of a restart would start the verify again. The job's end stores this.
    if (is_running(scope, id)) {
        book_.note(scope, event::VerifyStopped{});
        AWAIT_OK(jobs_.stop(scope, deadline));
    }
    AWAIT_VALUE(auto ended, jobs_.view(id));
    if (ended.record.state == JobState::running)
        co_return fail(Errc::unavailable,
                       fmt::format("the end of job {} is not stored, so a restart may resume it", id.value()));
    co_await record(view, "stop", "", std::move(by));
    co_return ended;
}

}  // namespace penumbra::control
