#include "control/jobs/jobs.h"

#include <algorithm>
#include <mutex>

#include <fmt/format.h>

#include "base/plural.h"
#include "base/utf8.h"
#include "control/jobs/checkpoint_rows.h"
#include "control/model/refusals.h"

namespace penumbra::control {

namespace {
/// etcd keeps up to two hours of history, so all jobs together store at most four checkpoints a second.
Nanos flush_interval(std::size_t jobs) {
    return Millis(250) * static_cast<int>(std::max<std::size_t>(jobs, 2));
}

/// The table and the start of the key. A long key would hide the cause behind it. The sample keeps the whole key.
std::string row_in_message(const sync::Difference& sample) {
    constexpr std::size_t kLongest = 200;
    const auto& key = sample.key;
    std::size_t end = 0;
    while (end < std::min(key.size(), kLongest)) end += code_point_at(key, end).length;
    return fmt::format("{} {}{}", sample.table, key.substr(0, end), end < key.size() ? "…" : "");
}

/// Why a copy failed, or which place a cluster could not read. Empty: it is complete.
std::string why_incomplete(const JobRecord& record) {
    if (!record.error.empty()) return record.error;
    const auto& samples = record.report.samples;
    if (record.report.refused > 0) {
        const auto first = std::ranges::find(samples, sync::DifferenceKind::refused, &sync::Difference::kind);
        const auto example = first == samples.end() ? ""
                                                    : fmt::format(", such as {}: {}{}", row_in_message(*first),
                                                                  first->source, first->target);
        return fmt::format("the shadow rejected {} writes{}", record.report.refused, example);
    }
    const auto unread = std::ranges::find(samples, sync::DifferenceKind::unread, &sync::Difference::kind);
    if (unread == samples.end()) return {};
    const auto others = record.report.unread > 1 ? fmt::format(" (and {} more)", record.report.unread - 1) : "";
    const bool on_source = !unread->source.empty();
    return fmt::format("the {} cannot read {}: {}{}", on_source ? "source" : "target", row_in_message(*unread),
                       on_source ? unread->source : unread->target, others);
}

/// Why a repair could not write some values. It names no key, because the status and the log show it.
std::string refusal_of(const sync::Report& report) {
    if (report.refused == 0) return {};
    const auto first = std::ranges::find(report.samples, sync::DifferenceKind::refused, &sync::Difference::kind);
    if (first == report.samples.end()) return fmt::format("the last repair could not write {} values", report.refused);
    return fmt::format("the last repair could not write to {}: {}{}", first->table, first->source, first->target);
}

bool is_complete_result(JobKind kind, const Result<sync::Report>& result) {
    return result && (kind == JobKind::verify || (result.value().unread == 0 && result.value().refused == 0));
}

/// Why the audit log does not call the job done. It names no key. Empty if the job has done all its work, or was
/// stopped.
std::string shortfall_of(const JobRecord& record) {
    const auto& report = record.report;
    if (record.state == JobState::failed) return record.error;
    if (report.unread > 0) return fmt::format("{} could not be read", plural(report.unread, "place"));
    if (report.refused > 0) return fmt::format("the cluster rejected {}", plural(report.refused, "write"));
    const auto left = report.differences - std::min(report.differences, report.repaired) + report.unknown_fate;
    return record.kind == JobKind::verify && left > 0 ? "it left " + plural(left, "difference") : "";
}

/// Whether the ranges that an interrupted verify found equal still count.
bool may_resume_verify(const Migration& migration, VerifyExtent extent, WallMicros now) {
    constexpr WallMicros kMaxInterruption = Micros(std::chrono::hours(24)).count();
    const auto& verify = migration.verify;
    const auto& doubts = migration.sync.doubts;
    // A later doubt requires another verify in any case. The checkpoint is useless if that one reads as much.
    const bool is_useful =
        std::ranges::none_of(doubts, [](const Doubt& one) { return !one.precedes_verify && one.rows.is_all(); }) &&
        (!extent.skips_proven_rows || doubts.empty() || std::ranges::any_of(doubts, &Doubt::precedes_verify));
    // An operator expects a verify that ends clean to leave no doubt.
    const bool is_enough = extent.skips_proven_rows || std::ranges::all_of(doubts, &Doubt::precedes_verify);
    return verify.state == VerifyState::failed && !extent.restarts && is_useful && is_enough &&
           verify.finished_at.value_or(0) + kMaxInterruption > now && verify.started_at >= migration.copy.finished_at &&
           (!migration.last_switch || verify.started_at >= migration.last_switch->at);
}

/// Whether a cluster may still apply a write that a dead process had sent. A clock that steps back does not extend it
/// beyond twice the window.
bool awaits_crashed_write(const Migration& migration, const OwedWrites& owed) {
    const Micros age(Shard::here().clock().wall_micros() - migration.sync.writer_died_at);
    return std::chrono::abs(age) < owed.follow_ups().window();
}

std::uint64_t rows_in(const sync::Checkpoint::Tables& tables) {
    std::uint64_t rows = 0;
    for (const auto& [name, table] : tables) rows += table.rows;
    return rows;
}

/// A sample stands for its tables.
sync::Extent tables_of(const sync::Extent& sample) {
    if (sample.is_all()) return sample;
    auto tables = sample.tables();
    for (auto& [name, tokens] : tables) tokens.add({});
    return sync::Extent(std::move(tables));
}

/// What the end of a job means for its migration. Nothing for a cleanup, and for a clean sample.
std::optional<Event> event_of(const JobRecord& record, const sync::Checkpoint* checkpoint, const sync::Extent& rejected,
                              bool precedes_statements) {
    const auto& report = record.report;
    const bool is_done = record.state == JobState::done;
    if (record.kind == JobKind::cleanup) return std::nullopt;
    if (record.kind == JobKind::copy) {
        // Where a cluster could not read something the job is done and the copy is not: another one goes on with it.
        const bool is_whole = is_done && report.unread == 0 && report.refused == 0;
        return event::CopyEnded{is_whole ? CopyState::done : CopyState::failed, report.rows, why_incomplete(record),
                                report.unknown_fate == 0, report.quorum_reads > 0};
    }
    if (report.sample < 1) {
        if (report.differences == report.lost_on_primary) return std::nullopt;
        return event::DifferencesSeen{fmt::format("a sampled verify found {} differences", report.differences),
                                      report.unequal.empty() ? sync::Extent::all() : tables_of(report.unequal)};
    }
    // A counter whose settling has no known end may be right or wrong: not clean until another look says so.
    const auto left = std::max(report.differences - std::min(report.differences, report.repaired),
                               report.unknown_fate + report.unread);
    const auto state = !is_done ? VerifyState::failed : left == 0 ? VerifyState::clean : VerifyState::differences;
    const bool is_only_unread = report.unread > 0 && report.repaired >= report.differences;
    auto error = is_only_unread ? why_incomplete(record) : record.error;
    std::map<sync::Extent::TableName, std::uint64_t> table_rows;
    for (const auto& [name, table] : checkpoint ? checkpoint->tables() : sync::Checkpoint::Tables())
        table_rows[name] = table.rows;
    return event::VerifyEnded{.state = state,
                              .rows = report.rows,
                              .differences = left,
                              .error = std::move(error),
                              .repaired = record.repair,
                              .newer_on_shadow = report.newer_on_shadow,
                              .skips_shadow_table = report.skips_shadow_table,
                              .refusal = refusal_of(report),
                              .unequal = report.unequal,
                              .table_rows = std::move(table_rows),
                              .divergence = report.divergence,
                              .explained = rejected | report.undecided,
                              .schema_only = report.schema_only,
                              .unnamed = report.unnamed,
                              .precedes_statements = precedes_statements,
                              .wrong_views = report.wrong_views,
                              .view_problem = report.view_problem};
}

}  // namespace

struct Jobs::Running {
    // Of the control shard.
    JobRecord record;
    std::uint64_t rows_before = 0;  // of the runs that this one goes on from
    sync::ReadCounts read_before;   // before a restart
    CheckpointRows stored;
    AuditEntry audit;  // Its id is 0 if this process has not stored it.
    RepairMandate mandate = RepairMandate::keep_newer;
    VerifyExtent extent;
    WallMicros interrupted_at = 0;
    sync::Extent rejected;             // see event::VerifyEnded
    bool precedes_statements = false;  // the same
    bool is_abandoned = false;
    bool resumes = false;
    StopSignal stopping;  // the same request as `stop`, for this shard
    StopSignal over;      // ends the flusher
    OneShot<Unit> flusher_ended;

    std::shared_ptr<sync::JobPace> pace = std::make_shared<sync::JobPace>();  // any thread
    std::shared_ptr<sync::Checkpoint> checkpoint;                             // the same

    // Of the background shard.
    StopSignal stop;

    mutable std::mutex mutex;  // guards what both shards touch
    const Mover* mover = nullptr;
    sync::Progress last;
};

std::string to_text(const sync::PaceOrder& order) {
    const auto number = [](const std::optional<std::uint64_t>& one, std::string_view unit) {
        return one ? fmt::format(", {} {}", *one == 0 ? "any number of" : fmt::format("at most {}", *one), unit) : "";
    };
    return fmt::format("{}{}{}", order.paused ? "paused" : "running", number(order.rows_per_second, "rows per second"),
                       number(order.parallelism, "token ranges in parallel"));
}

sync::PaceOrder PaceChange::after(sync::PaceOrder order) const {
    if (paused) order.paused = *paused;
    if (rows_per_second) order.rows_per_second = rows_per_second;
    if (parallelism) order.parallelism = parallelism;
    return order;
}

Jobs::Jobs(Book& book, const TableWatch& tables, Shard& background, MakeMover make_mover,
           routing::TenantColumns tenant_column, std::function<void()> on_copied, StoreEvidence store_evidence,
           OwedWrites& owed, const Others* others)
    : book_(book),
      tables_(tables),
      background_(background),
      make_mover_(std::move(make_mover)),
      tenant_column_(std::move(tenant_column)),
      on_copied_(std::move(on_copied)),
      store_evidence_(std::move(store_evidence)),
      owed_(owed),
      others_(others) {}

Jobs::~Jobs() = default;

std::optional<JobRecord> Jobs::running(routing::ScopeId scope) const {
    const auto found = running_.find(scope);
    return found == running_.end() ? std::nullopt : std::optional(found->second->record);
}

Status Jobs::check_idle(const Migration& migration) const {
    const auto job = running(migration.id);
    if (!job) return ok();
    return fail(Errc::conflict, fmt::format("{}: {} {} is running; a migration can have only one job at a time",
                                            migration.name, to_string(job->kind), job->id.value()));
}

Status Jobs::check_no_cleanup(const Migration& migration) const {
    const auto found = running_.find(migration.id);
    if (found == running_.end() || found->second->record.kind != JobKind::cleanup) return ok();
    return fail(
        Errc::conflict,
        fmt::format("a cleanup of '{0}' is deleting its rows; wait for it, or stop it with `penumbra job stop {0}`",
                    migration.name));
}

sync::Progress Jobs::progress(const Running& job) {
    const std::lock_guard lock(job.mutex);
    auto progress = job.mover ? job.mover->snapshot() : job.last;
    progress.rows += job.rows_before;
    if (progress.rows_expected) *progress.rows_expected += job.rows_before;
    for (std::size_t side = 0; side < progress.read.rows.size(); ++side) {
        progress.read.rows[side] += job.read_before.rows[side];
        progress.read.bytes[side] += job.read_before.bytes[side];
        progress.read.link_bytes[side] += job.read_before.link_bytes[side];
    }
    if (job.pace->now().paused) {
        progress.waits = fmt::format("paused; run `penumbra job resume {}` to continue", job.record.migration);
        progress.seconds_left.reset();
    }
    return progress;
}

JobView Jobs::view_of(const Running& job) {
    JobView view{job.record, progress(job), job.pace->now()};
    view.progress.tables.clear();
    return view;
}

Task<Result<JobView>> Jobs::change_pace(JobId id, PaceChange change) {
    const auto is_it = [id](const auto& one) { return one.second->record.id == id; };
    const auto found = std::ranges::find_if(running_, is_it);
    if (found == running_.end()) {
        AWAIT_VALUE(const auto ended, view(id));
        co_return fail(Errc::conflict,
                       fmt::format("job {} is no longer running: {}", id.value(), to_string(ended.record.state)));
    }
    const auto job = found->second;
    // In memory first: another change that comes while the store is writing builds on this one.
    const auto before = job->pace->now();
    const auto order = change.after(before);
    job->pace->set(order);
    auto stored = co_await book_.on_store(&StateStore::set_job_pace, id, order);
    if (!stored && job->pace->now() == order) job->pace->set(before);
    CO_TRY(std::move(stored));
    log_.info("job rate limits changed",
              {kv("job", id), kv("migration", job->record.migration), kv("pace", to_text(order))});
    co_return view_of(*job);
}

Task<Result<JobView>> Jobs::start(Migration migration, JobKind kind, bool repair, PaceChange pace,
                                  RepairMandate mandate, VerifyExtent extent, AuditEntry audit) {
    if (gate_.is_closed()) co_return stopping();
    auto job = std::make_shared<Running>();
    job->audit = std::move(audit);
    auto& record = job->record;
    record.kind = kind;
    record.repair = repair;
    record.report.sample = extent.sample;
    job->mandate = mandate;
    job->extent = extent;
    record.scope = migration.id;
    record.migration = migration.name;
    record.started_at = Shard::here().clock().wall_micros();

    job->pace->set(pace.after({}));
    const bool is_copy = kind == JobKind::copy;
    // A copy that was cut short goes on; one that had finished is done all over.
    const bool is_full_verify = !is_copy && extent.sample == 1;
    const bool goes_on = is_copy ? migration.copy.state == CopyState::failed
                                 : is_full_verify && may_resume_verify(migration, extent, record.started_at);
    auto reading = book_.on_store([scope = migration.id, is_fresh = is_copy && !goes_on, is_full_verify,
                                   is_copy](StateStore& store) -> Result<std::vector<CheckpointRow>> {
        if (is_fresh) {
            TRY(store.forget_portions(scope));
        }
        if (is_fresh || (!is_copy && !is_full_verify)) return std::vector<CheckpointRow>();
        return store.portions(scope);
    });
    AWAIT_VALUE(const auto portions, std::move(reading));
    const auto verify_began = goes_on || is_copy ? migration.verify.started_at : record.started_at;
    job->stored = CheckpointRows(kind, verify_began, portions);
    const auto tables = job->stored.decode();
    job->rows_before = record.report.rows = rows_in(tables);

    const bool discards_newer = mandate == RepairMandate::discard_newer;
    const bool is_automatic = mandate == RepairMandate::automatic;
    std::optional<Event> began;
    if (is_copy) {
        began = event::CopyBegan{job->rows_before, goes_on};
    } else if (goes_on && !tables.empty()) {
        began = event::VerifyBegan{*verify_began, true, extent.skips_proven_rows, discards_newer, is_automatic};
        if (migration.verify.state != VerifyState::differences)
            job->interrupted_at = migration.verify.finished_at.value_or(record.started_at);
    } else {
        job->stored.restart_verify(record.started_at);
        if (is_full_verify)
            began =
                event::VerifyBegan{record.started_at, false, extent.skips_proven_rows, discards_newer, is_automatic};
    }
    co_return co_await begin(std::move(job), std::move(began));
}

Task<Result<JobView>> Jobs::begin(RunningPtr job, std::optional<Event> event) {
    const auto scope = job->record.scope;
    const auto id = std::make_shared<JobId>();
    const auto audit_id = std::make_shared<Result<std::uint64_t>>(0);
    job->audit.at = job->record.started_at;
    job->audit.outcome = "started";
    const Book::Write write = [id, audit_id, audit = job->audit, record = job->record, pace = job->pace->now()](
                                  StateStore& store, const Migration& migration) -> Result<routing::Epoch> {
        TRY(*id, store.begin_job(record, migration, pace));
        auto entry = audit;
        const bool reads_doubts_only =
            record.kind == JobKind::verify && record.report.sample == 1 && migration.sync.verifies_doubts_only;
        entry.reason =
            fmt::format("job {}{}{}", id->value(), audit.reason, reads_doubts_only ? ", the rows in doubt" : "");
        // The job is stored, so it runs even without its entry.
        *audit_id = store.begin_audit(entry);
        return migration.epoch;
    };
    auto storing = event ? book_.apply(scope, *event, write) : book_.store(scope, write);
    AWAIT_OK(std::move(storing));
    if (gate_.is_closed()) co_return stopping();
    if (!*audit_id) log_.error("cannot write a job to the audit log", {kv("job", *id), kv("error", audit_id->error())});
    job->audit.id = audit_id->value_or(0);
    job->record.id = *id;
    const JobView view{job->record, {}, job->pace->now()};
    launch(std::move(job), *book_.find(scope));
    co_return view;
}

Task<Result<JobView>> Jobs::start_cleanup(Migration migration, WallMicros timestamp,
                                          std::vector<std::string> kept_tables, PaceChange pace, AuditEntry audit) {
    auto job = std::make_shared<Running>();
    job->audit = std::move(audit);
    auto& record = job->record;
    record.kind = JobKind::cleanup;
    record.scope = migration.id;
    record.migration = migration.name;
    record.started_at = timestamp;
    record.kept_tables = std::move(kept_tables);
    job->resumes = true;
    job->pace->set(pace.after({}));
    co_return co_await begin(std::move(job), std::nullopt);
}

Task<Status> Jobs::resume(JobRecord record) {
    AWAIT_VALUE(const auto order, book_.on_store(&StateStore::job_pace, record.id));
    if (gate_.is_closed()) co_return stopping();
    const auto* migration = book_.find(record.scope);
    if (!migration)
        co_return fail(Errc::not_found,
                       fmt::format("job {} belongs to a migration that no longer exists", record.id.value()));
    if (record.kind == JobKind::cleanup && routing::is_shadowed(migration->phase))
        co_return fail(Errc::conflict, fmt::format("'{}' uses both clusters again", migration->name));
    auto job = std::make_shared<Running>();
    job->pace->set(order);
    job->rows_before = record.report.rows;
    job->read_before = record.report.read;
    job->resumes = true;
    job->last.done = record.done;
    job->last.total = record.total;
    if (record.kind == JobKind::copy) book_.note(record.scope, event::CopyBegan{migration->copy.rows, true});
    job->record = std::move(record);
    log_.info(fmt::format("{} resumed after a restart", to_string(job->record.kind)),
              {kv("job", job->record.id), kv("migration", migration->name), kv("rows", job->rows_before)});
    launch(std::move(job), *migration);
    co_return ok();
}

void Jobs::launch(RunningPtr job, Migration migration) {
    running_.emplace(migration.id, job);
    for (const auto& table : job->record.kept_tables)
        migration.scope.deny.push_back(routing::TablePattern::parse(table).value());
    MoverOrder order{job->record.kind, job->record.repair, std::move(migration),      tenant_column_,        nullptr,
                     job->pace,        job->mandate,       job->record.report.sample, job->record.started_at};
    order.interrupted_at = job->interrupted_at;
    // The end of the job is posted later, so `this` outlives the call.
    order.on_differences = [this, control = &Shard::here(), scope = job->record.scope] {
        control->post([this, scope] {
            if (on_differences_) on_differences_(scope);
        });
    };
    log_.info("job started", {kv("job", job->record.id), kv("kind", to_string(job->record.kind)),
                              kv("migration", job->record.migration)});
    gate_.spawn(flush_loop(this, job));
    gate_.spawn(run(this, job, std::move(order)));
}

Task<Result<sync::Report>> Jobs::drive(RunningPtr job, MakeMover make, MoverOrder order) {
    auto mover = make(std::move(order));
    {
        const std::lock_guard lock(job->mutex);
        job->mover = mover.get();
    }
    auto report = co_await mover->run(job->stop);
    {
        const std::lock_guard lock(job->mutex);
        job->last = mover->snapshot();
        job->mover = nullptr;
    }
    co_return report;
}

std::optional<Jobs::AwaitedWrites> Jobs::awaited_writes(const MoverOrder& order) const {
    const auto scope = order.migration.id;
    const auto& clock = Shard::here().clock();
    // The scope of a cleanup is not shadowed, so no former leader has writes for it.
    if (others_ && order.kind != JobKind::cleanup && !others_->may_resync(scope))
        return AwaitedWrites{"for the requests and the journal of the former leader", &others_->may_resync_changed(),
                             Deadline::never()};
    // A repair would add the same difference again, and a verify would not see that write coming.
    if (unsettled_until_.contains(scope) && clock.now() < unsettled_until_.at(scope))
        return AwaitedWrites{"for writes of the previous job that the shadow did not confirm", &book_.changed(),
                             Deadline{unsettled_until_.at(scope)}};
    const auto unshadowed = awaits_unshadowed_write(order.migration, owed_);
    if (routing::is_shadowed(order.migration.phase) && unshadowed)
        return AwaitedWrites{"for writes that timed out before shadowing began", &book_.changed(),
                             Deadline::in(clock, *unshadowed)};
    // A new leader notes the loss of its predecessor after it has resumed the jobs.
    const auto* present = book_.find(scope);
    if (order.kind == JobKind::verify && present && awaits_crashed_write(*present, owed_)) {
        const Micros age(clock.wall_micros() - present->sync.writer_died_at);
        return AwaitedWrites{"for writes that were in flight when a proxy stopped", &book_.changed(),
                             Deadline::in(clock, owed_.follow_ups().window() - age)};
    }
    return std::nullopt;
}

Task<Status> Jobs::prepare(RunningPtr job, MoverOrder* order) {
    const auto scope = job->record.scope;
    for (auto awaited = awaited_writes(*order); awaited; awaited = awaited_writes(*order)) {
        if (job->stopping.requested()) co_return fail(Errc::cancelled, "stopped");
        job->last.waits = awaited->name;
        // Both notifiers are notified on this shard, so nothing has changed since the look.
        co_await awaited->changed->wait(awaited->changed->version(), awaited->until, &job->stopping);
    }
    unsettled_until_.erase(scope);
    // A pending write can restore a row whose DELETE the shadow has lost. Before that, neither cluster shows the row.
    const auto began = Shard::here().clock().wall_micros();
    auto& pending = owed_.follow_ups().rows();
    const auto has_older_writes = [&] {
        const auto* migration = book_.find(scope);
        if (!migration || !migration->sync.is_in_doubt()) return false;
        // So can a logged batch of both primaries, if the DELETE came before the shadowing. No migration owns it.
        if (pending.has_unsent(routing::Side::target, routing::kDefaultScope, std::nullopt,
                               migration->shadow_since.value_or(0)))
            return true;
        const auto shadow = routing::other(routing::primary_of(migration->phase));
        // The resyncs of a suspect primary wait for this verify.
        if (migration->sync.is_primary_suspect() && !migration->sync.is_partial)
            return pending.has_unsent(shadow, scope, std::nullopt, began);
        const auto oldest = owed_.of(shadow, scope).oldest_waiting_at;
        return oldest != 0 && oldest <= began;
    };
    const std::array notifiers{&owed_.changed(), &pending.resynced_changed(), &book_.changed()};
    for (auto seen = Notifier::version_of(notifiers); order->kind == JobKind::verify && has_older_writes();
         seen = Notifier::version_of(notifiers)) {
        if (job->stopping.requested()) co_return fail(Errc::cancelled, "stopped");
        job->last.waits = "for the replay of older pending writes";
        co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), &job->stopping);
    }
    // A verify that has waited begins after the doubts that came up meanwhile, unless that would cost its checkpoint.
    if (const auto* kept = book_.find(scope); kept && order->kind == JobKind::verify) {
        if (!std::exchange(job->last.waits, {}).empty() && job->stored.decode().empty()) {
            const auto now = Shard::here().clock().wall_micros();
            if (order->sample == 1)
                book_.note(scope, event::VerifyBegan{now, false, job->extent.skips_proven_rows, false,
                                                     job->mandate == RepairMandate::automatic});
            job->stored.restart_verify(now);
        }
        order->migration = *kept;
        const auto shadow = routing::other(routing::primary_of(kept->phase));
        job->precedes_statements = kept->sync.is_primary_suspect() && owed_.has_spilled_statements(shadow, scope);
    }
    job->last.waits.clear();
    if (!job->resumes) {
        order->checkpoint = job->checkpoint = std::make_shared<sync::Checkpoint>(job->stored.decode());
        co_return ok();
    }
    AWAIT_VALUE(const auto stored, book_.on_store(&StateStore::portions, scope));
    job->stored = CheckpointRows(JobKind::copy, std::nullopt, stored);
    auto tables = job->stored.decode();
    job->rows_before = rows_in(tables);
    order->checkpoint = job->checkpoint = std::make_shared<sync::Checkpoint>(std::move(tables));
    co_return ok();
}

Status Jobs::check_no_dispute(const JobRecord& job) const {
    const auto* migration = book_.find(job.scope);
    if (!migration || job.kind == JobKind::cleanup) return ok();
    if (auto why = tables_.dispute_of(*migration); !why.empty()) return fail(Errc::conflict, std::move(why));
    return ok();
}

Task<void> Jobs::run(Jobs* self, RunningPtr job, MoverOrder order) {
    auto prepared = co_await self->prepare(job, &order);
    if (prepared) prepared = self->check_no_dispute(job->record);
    const auto shadow = routing::other(routing::primary_of(order.migration.phase));
    std::move_only_function<Task<Result<sync::Report>>()> work(
        [job, make = self->make_mover_, order = std::move(order)]() mutable {
            return drive(job, make, std::move(order));
        });
    Result<sync::Report> report = sync::Report();
    if (prepared) {
        report = co_await run_on<Result<sync::Report>>(self->background_, std::move(work));
    } else {
        report = fail(prepared.error());
    }
    // A copy carries the cells of a write that the primary applied late, but not its tombstones. A verify leaves out
    // the rows that such a write may explain.
    const bool leaves_rows = report && (job->record.kind == JobKind::copy || report.value().moving > 0);
    if (leaves_rows) {
        auto& follow_ups = self->owed_.follow_ups();
        auto late = follow_ups.late_rows(shadow, job->record.scope);
        const auto pending = co_await follow_ups.resync_now(shadow, job->record.scope, std::move(late));
        if (!pending) {
            auto why =
                fmt::format("a resync after the {} failed: {}", to_string(job->record.kind), pending.error().what);
            self->book_.note(job->record.scope, event::WritesLost{std::move(why)});
        }
    }
    if (report && !report.value().unequal.empty() && self->owed_.of(shadow, job->record.scope).set_aside > 0) {
        auto read = std::bind_front(&OwedWrites::rejected_rows, &self->owed_, shadow, job->record.scope);
        job->rejected = co_await call_on(self->background_, std::move(read));
    }
    if (report && report.value().unknown_fate > 0)
        self->unsettled_until_[job->record.scope] = Shard::here().now() + self->owed_.follow_ups().window();
    if (auto checked = self->check_no_dispute(job->record); report && !checked) report = fail(checked.error());
    if (report) {
        const auto announced = co_await self->store_evidence_(job->record.repair);
        if (!announced) report = fail(announced.error());
    }
    job->over.request();
    co_await job->flusher_ended;
    co_await self->flush(job, is_complete_result(job->record.kind, report));
    constexpr std::size_t kJobsWithTables = 64;
    self->ended_tables_.emplace_front(job->record.id, progress(*job).tables);
    if (self->ended_tables_.size() > kJobsWithTables) self->ended_tables_.pop_back();
    co_await self->finish(job, std::move(report));
    self->running_.erase(job->record.scope);
    self->ended_.notify();
}

Task<void> Jobs::flush_loop(Jobs* self, RunningPtr job) {
    while (!job->over.requested()) {
        // The progress of this time shares one write to the store.
        co_await sleep(flush_interval(self->running_.size()), &job->over);
        if (!job->over.requested()) co_await self->flush(job, false);
    }
    job->flusher_ended.set(Unit{});
}

Task<void> Jobs::flush(RunningPtr job, bool is_complete) {
    if (job->is_abandoned || !job->checkpoint) co_return;
    const auto now = progress(*job);
    auto& record = job->record;
    CheckpointRows::Changes changes;
    if (!is_complete && record.report.sample == 1) changes = job->stored.changes_for(job->checkpoint->tables());
    record.report.read = now.read;
    // A job that is paused or waits must not fill etcd.
    if (changes.empty() && record.done == now.done && record.total == now.total && record.report.rows == now.rows)
        co_return;
    record.done = now.done;
    record.total = now.total;
    record.report.rows = now.rows;
    auto stored = co_await store_evidence_(record.repair);
    if (job->is_abandoned) co_return;
    if (stored) stored = co_await book_.on_store(&StateStore::add_portions, changes.added, record, changes.obsolete);
    if (stored) {
        job->stored.mark_stored(changes);
    } else {
        log_.error("cannot store the progress of a job", {kv("job", record.id), kv("error", stored.error())});
    }
}

Task<void> Jobs::finish(RunningPtr job, Result<sync::Report> result) {
    if (gate_.is_closed() && !result) co_return;  // marked or taken up by the next start
    // A copy until all is stored: whoever sees the job done must see its migration copied.
    auto record = job->record;
    CheckpointRows::Changes cleanup;
    if (is_complete_result(record.kind, result)) cleanup = job->stored.changes_for({});
    const auto now = Shard::here().clock().wall_micros();
    record.finished_at = now;
    if (result) {
        const auto rows = result.value().rows + job->rows_before;
        record.report = std::move(result).value();
        record.report.rows = rows;
        record.report.read = job->record.report.read;
        record.report.sample = job->record.report.sample;
        record.state = JobState::done;
    } else {
        const bool stopped = job->stopping.requested() && result.error().code == Errc::cancelled;
        record.state = stopped ? JobState::cancelled : JobState::failed;
        record.error = stopped ? std::string(kStopped) : result.error().what;
        // The job has no report, but what it has found still ends the proof.
        if (progress(*job).has_differences) record.report.differences = record.report.repaired + 1;
    }
    const auto* migration = book_.find(record.scope);
    if (!migration) co_return;
    const bool good = record.state == JobState::done;
    auto audit = job->audit;
    audit.error = shortfall_of(record);
    audit.outcome = record.state == JobState::cancelled ? "stopped" : audit.error.empty() ? "done" : "failed";
    // A job that was resumed after a restart gets a second entry. The first one shows as interrupted.
    if (audit.id == 0) {
        audit.at = now;
        audit.migration = migration->name;
        audit.command = to_string(record.kind);
        audit.from = migration->phase;
        audit.reason = fmt::format("job {}", record.id.value());
    }
    const Book::Write write = [record, audit, cleanup](StateStore& store,
                                                       const Migration& after) -> Result<routing::Epoch> {
        TRY(store.end_job(record, after));
        if (audit.id == 0) {
            TRY(store.begin_audit(audit));
        } else {
            TRY(store.end_audit(audit));
        }
        if (!cleanup.empty()) {
            TRY(store.add_portions({}, record, cleanup.obsolete));
        }
        return after.epoch;
    };
    const auto ended = event_of(record, job->checkpoint.get(), job->rejected, job->precedes_statements);
    auto storing = ended ? book_.apply(record.scope, *ended, write) : book_.store(record.scope, write);
    auto stored = co_await std::move(storing);
    if (!stored && ended) book_.note(record.scope, *ended);
    if (!stored) log_.error("cannot store the result of a job", {kv("job", record.id), kv("error", stored.error())});
    job->record = record;
    if (record.kind == JobKind::copy) on_copied_();
    if (good) {
        log_.info("job done",
                  {kv("job", record.id), kv("kind", to_string(record.kind)), kv("migration", record.migration),
                   kv("rows", record.report.rows), kv("differences", record.report.differences),
                   kv("repaired", record.report.repaired), kv("unread", record.report.unread)});
    } else {
        log_.warn("job ended early",
                  {kv("job", record.id), kv("kind", to_string(record.kind)), kv("migration", record.migration),
                   kv("state", to_string(record.state)), kv("error", record.error)});
    }
}

std::optional<JobView> Jobs::at_work(routing::ScopeId scope) const {
    const auto found = running_.find(scope);
    if (found == running_.end()) return std::nullopt;
    return view_of(*found->second);
}

Task<std::string> Jobs::left_by_copy(routing::ScopeId scope) {
    auto read = co_await book_.on_store(&StateStore::last_job, scope, JobKind::copy);
    if (!read || !read.value()) co_return std::string();
    co_return why_incomplete(*read.value());
}

Task<Result<JobView>> Jobs::view(JobId id) {
    for (const auto& [scope, job] : running_) {
        if (job->record.id == id) co_return JobView{job->record, progress(*job), job->pace->now()};
    }
    AWAIT_VALUE(auto record, book_.on_store(&StateStore::job, id));
    if (!record) co_return fail(Errc::not_found, fmt::format("there is no job {}", id.value()));
    auto view = view_of(std::move(*record));
    for (const auto& [ended, tables] : ended_tables_) {
        if (ended == id) view.progress.tables = tables;
    }
    co_return view;
}

Task<Result<std::vector<JobView>>> Jobs::latest(std::size_t limit) {
    AWAIT_VALUE(auto records, book_.on_store(&StateStore::latest_jobs, limit));
    std::vector<JobView> views;
    for (auto& record : records) {
        const auto running = running_.find(record.scope);
        const bool runs = running != running_.end() && running->second->record.id == record.id;
        views.push_back(runs ? view_of(*running->second) : view_of(std::move(record)));
    }
    co_return views;
}

JobView Jobs::view_of(JobRecord ended) {
    JobView view{std::move(ended), {}};
    view.progress.done = view.record.done;
    view.progress.total = view.record.total;
    view.progress.rows = view.record.report.rows;
    view.progress.read = view.record.report.read;
    if (view.record.finished_at) {
        const auto seconds = static_cast<double>(*view.record.finished_at - view.record.started_at) / 1e6;
        const auto rate = [seconds](std::uint64_t total) {
            return seconds > 0 ? static_cast<double>(total) / seconds : 0;
        };
        view.progress.rows_per_second = rate(view.progress.rows);
        view.progress.rows_read_per_second = rate(view.progress.read.total_rows());
        view.progress.bytes_per_second = rate(view.progress.read.total_bytes());
        if (view.record.state == JobState::done) view.progress.share = 1;
        view.progress.seconds_left = 0;
    }
    return view;
}

void Jobs::request_stop(const RunningPtr& job) {
    job->stopping.request();
    background_.post([job] { job->stop.request(); });
}

void Jobs::request_stop(routing::ScopeId scope) {
    const auto found = running_.find(scope);
    if (found == running_.end()) return;
    found->second->is_abandoned = true;
    request_stop(found->second);
}

Task<Status> Jobs::stop(routing::ScopeId scope, Deadline by) {
    if (const auto found = running_.find(scope); found != running_.end()) request_stop(found->second);
    return wait(scope, by);
}

Task<Status> Jobs::wait(routing::ScopeId scope, Deadline by) {
    const auto found = running_.find(scope);
    if (found == running_.end()) co_return ok();
    const auto job = found->second;
    const auto has_ended = [&] { return !running_.contains(scope) || running_.at(scope) != job; };
    co_await ended_.wait_until(by, has_ended);
    if (running_.contains(scope)) {
        co_return fail(Errc::timeout, fmt::format("job {} of '{}' did not stop in time", job->record.id.value(),
                                                  job->record.migration));
    }
    co_return ok();
}

Task<void> Jobs::stop_all() {
    gate_.close();
    for (const auto& [scope, job] : running_) request_stop(job);
    co_await gate_.drained();
}

}  // namespace penumbra::control
