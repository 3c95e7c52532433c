#include "control/store/state_store.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "base/inject.h"
#include "base/log.h"
#include "control/model/shadow_state.h"
#include "control/store/adjustment_rows.h"
#include "control/store/audit_store.h"
#include "control/store/checkpoint_store.h"
#include "control/store/failover_records.h"
#include "control/store/job_store.h"
#include "control/store/observation_rows.h"
#include "control/store/open_place.h"
#include "control/store/ownership_rows.h"
#include "control/store/record_rows.h"
#include "control/store/records.h"
#include "control/store/sqlite_backend.h"

namespace penumbra::control {

using routing::Epoch;
using routing::Phase;
using routing::ScopeId;

namespace {

/// Whether the checkpoints of a copy, verify or cleanup still describe work to be done.
bool keeps_checkpoints(const Migration& before, const Migration& after) {
    return routing::primary_of(before.phase) == routing::primary_of(after.phase) &&
           routing::is_shadowed(before.phase) == routing::is_shadowed(after.phase) &&
           before.shadow_since == after.shadow_since;
}

Batch note_batch(std::string_view prefix, const std::map<std::string, std::string>& notes) {
    Batch batch;
    for (const auto& [name, text] : notes) batch.add(note_change(std::string(prefix) + name, text));
    return batch;
}

}  // namespace

struct StateStore::State {
    State(const StatePlace& place, std::shared_ptr<storage::StateDirectory> locked, OpenPlace taken)
        : directory(std::move(locked)),
          opened(std::move(taken)),
          retention(place.retention),
          keeps_copy(place.etcd && !place.fleet_directory) {}
    State(const State&) = delete;

    Status open_jobs();
    Status commit(Batch batch, RowStore::Write how = RowStore::Write::atomic);
    void update_copy();
    Result<Epoch> next_epoch(Batch& batch) const;
    void put(Batch& batch, const Migration& migration);
    Status update_progress(Batch& batch, const JobRecord& job);
    void prune_if_due();
    Result<bool> prune();

    std::shared_ptr<storage::StateDirectory> directory;  // unlocked last
    OpenPlace opened;
    RowStore& rows = *opened.rows;
    MigrationStore& migrations = *opened.migrations;
    CheckpointStore checkpoints{rows.backend()};
    JobStore jobs{rows};
    AuditStore audit{rows};
    const Retention retention;
    SteadyTime next_prune{};
    const bool keeps_copy;
    bool is_copy_stale = true;
    bool has_copy_failed = false;
    Log log{"state"};
};

Status StateStore::State::open_jobs() {
    Batch index;
    TRY(jobs.open(index));
    return rows.commit(std::move(index), RowStore::Write::recovery);
}

Status StateStore::State::commit(Batch batch, RowStore::Write how) {
    TRY(rows.commit(std::move(batch), how));
    update_copy();
    return ok();
}

/// etcd has the change already, so a failure here does not fail the change. The next commit tries again.
void StateStore::State::update_copy() {
    is_copy_stale |= rows.take_advanced();
    if (!keeps_copy || !is_copy_stale) return;
    auto saved = save_routing_rows(directory->path(), rows.routing());
    if (!saved && directory->room().give_up()) saved = save_routing_rows(directory->path(), rows.routing());
    if (!saved && !has_copy_failed)
        log.error("cannot update the local copy of the state; a restored etcd may go undetected",
                  {kv("error", saved.error())});
    is_copy_stale = has_copy_failed = !saved;
}

Result<Epoch> StateStore::State::next_epoch(Batch& batch) const {
    TRY(const auto epoch, rows.next(batch, kEpochNote));
    return Epoch(epoch);
}

void StateStore::State::put(Batch& batch, const Migration& migration) {
    migrations.update(batch, migration.id, [&](Migration& stored) {
        if (!keeps_checkpoints(stored, migration)) CheckpointStore::forget(batch, migration.id);
        auto scope = std::move(stored.scope);
        auto follows = std::move(stored.follows);
        const auto epoch = std::max(stored.epoch, migration.epoch);
        stored = migration;
        stored.scope = std::move(scope);
        stored.follows = std::move(follows);
        stored.epoch = epoch;
    });
}

Status StateStore::State::update_progress(Batch& batch, const JobRecord& job) {
    return jobs.update(batch, job.id, [&](JobRecord& stored) {
        stored.state = job.state;
        stored.finished_at = job.finished_at;
        stored.done = job.done;
        stored.total = job.total;
        stored.report = job.report;
        stored.error = job.error;
    });
}

/// Returns true if it removed something.
Result<bool> StateStore::State::prune() {
    constexpr std::size_t kLimit = 500;  // the caller waits
    const auto cutoff = [this](Nanos age) {
        return retention.clock->wall_micros() - std::chrono::duration_cast<std::chrono::microseconds>(age).count();
    };
    const auto exists = [this](ScopeId id) { return migrations.contains(id); };
    Batch batch;
    if (retention.jobs > Nanos(0)) {
        TRY(jobs.prune(batch, cutoff(retention.jobs), kLimit, exists));
    }
    if (retention.audit > Nanos(0)) {
        TRY(audit.prune(batch, cutoff(retention.audit), kLimit));
    }
    if (batch.changes.empty()) return false;
    TRY(commit(std::move(batch), RowStore::Write::in_steps));
    return true;
}

/// Runs when the history grows or is listed, so neither a takeover nor an idle store pays for it.
void StateStore::State::prune_if_due() {
    const auto now = Clock::system().now();
    if (now < next_prune) return;
    const auto pruned = prune();
    if (!pruned) {
        log.warn("cannot remove expired jobs and audit entries", {kv("error", pruned.error())});
        next_prune = now + Seconds(60);
    } else if (!pruned.value()) {
        next_prune = now + Seconds(1);
    }
}

StateStore::StateStore(std::unique_ptr<State> state) : state_(std::move(state)) {}
StateStore::StateStore(StateStore&&) noexcept = default;
StateStore::~StateStore() = default;

std::string to_string(const StatePlace& place) {
    if (place.etcd) return to_string(*place.etcd);
    const auto path = std::filesystem::absolute(place.directory).lexically_normal();
    return path.has_filename() ? path.string() : path.parent_path().string();
}

Result<StateStore> StateStore::open(const StatePlace& place, const std::shared_ptr<storage::StateDirectory>& locked) {
    const auto open_once = [&]() -> Result<StateStore> {
        auto directory = locked ? locked : place.fleet_directory;
        if (!directory) {
            TRY(directory, storage::StateDirectory::open(place.directory));
        }
        TRY(auto taken, open_place(place, *directory, OpenFor::serving));
        auto state = std::make_unique<State>(place, std::move(directory), std::move(taken));
        TRY(state->open_jobs());
        TRY(state->directory->begin_run());
        state->update_copy();
        return StateStore(std::move(state));
    };
    auto opened = open_once();
    // A full disk must not keep a process from coming up: what is kept for this is given up.
    if (!opened && opened.error().code == Errc::io && storage::DiskRoom(place.directory).give_up()) return open_once();
    return opened;
}

Result<std::vector<Migration>> StateStore::peek(const std::filesystem::path& directory) {
    TRY(const auto backend, SqliteBackend::snapshot(directory));
    TRY(const auto rows, backend->routing_rows());
    TRY(auto state, routing_state_in(rows));
    return std::move(state.migrations);
}

void StateStore::when_lost(const std::function<void(const Error&)>& tell) {
    state_->rows.backend().when_lost(tell);
}

storage::DiskRoom& StateStore::disk() {
    return state_->directory->room();
}

const storage::StateDirectory& StateStore::directory() const {
    return *state_->directory;
}

Result<StateStore::Rest> StateStore::rest() {
    TRY(const auto state, routing_notes_in(state_->rows.routing()));
    return Rest{state.default_phase, state.tenant_column, state.default_since, state.epoch, state.keyspace_map};
}

Result<StateStore::Rest> StateStore::begin(Phase phase, std::string_view tenant_column, WallMicros now,
                                           const cql::KeyspaceMap* keyspace_map) {
    TRY(auto before, rest());
    const auto map = keyspace_map ? keyspace_map->text() : std::string();
    if (map != before.keyspace_map) {
        TRY(const auto stored, routing_state_in(state_->rows.routing()));
        TRY(check_keyspace_map(stored, keyspace_map));
    } else if (before.phase == phase && before.tenant_column == tenant_column && before.epoch.value() > 0) {
        return before;
    }
    const auto column_in = [](std::string_view text) { return text.substr(0, text.find('\n')); };
    if (before.phase && column_in(before.tenant_column) != column_in(tenant_column)) {
        const auto all = state_->migrations.all();
        const auto has_begun = [](const Migration& one) { return one.phase != Phase::source_only; };
        // A cleanup runs in source_only, and would resume on the rows of other tenants.
        TRY(const auto running, running_jobs());
        if (std::ranges::any_of(all, has_begun) || !running.empty()) {
            return fail(Errc::conflict,
                        fmt::format("--tenant-column is '{}', but migrations have begun with the tenant column '{}'. "
                                    "Start with that column. It can change once every migration is cancelled and no "
                                    "cleanup runs",
                                    column_in(tenant_column), column_in(before.tenant_column)));
        }
    }
    Batch batch;
    batch.add(note_change(kDefaultPhaseNote, routing::to_string(phase)));
    batch.add(note_change(kKeyspaceMapNote, map));
    batch.add(note_change(kDefaultSinceNote, std::to_string(now)));
    batch.add(note_change(kTenantColumnNote, tenant_column));
    TRY(state_->next_epoch(batch));
    TRY(state_->commit(std::move(batch)));
    return rest();
}

Result<sync::Observations::Seen> StateStore::observations() {
    return observations_in(state_->rows.routing());
}

Status StateStore::set_observations(const sync::Observations::Seen& seen) {
    return state_->commit({.changes = observation_changes(state_->rows.routing(), seen)}, RowStore::Write::in_steps);
}

Result<std::map<std::string, std::string>> StateStore::rollout_notes() {
    return notes_below(state_->rows.routing(), kRolloutNotes);
}

Status StateStore::set_rollout_notes(const std::map<std::string, std::string>& notes) {
    return state_->commit(note_batch(kRolloutNotes, notes));
}

Result<std::map<std::string, std::string>> StateStore::cleanup_notes() {
    return notes_below(state_->rows.routing(), kCleanupNotes);
}

Status StateStore::set_cleanup_notes(const std::map<std::string, std::string>& notes) {
    auto batch = note_batch(kCleanupNotes, notes);
    batch.raises_version = true;
    return state_->commit(std::move(batch));
}

Result<std::map<std::string, std::string>> StateStore::usage_notes() {
    TRY(const auto rows, state_->rows.backend().scan(kUsageNoteRows));
    return notes_below(rows, kUsageNoteRows);
}

Status StateStore::set_usage_notes(const std::map<std::string, std::string>& notes) {
    return state_->commit(note_batch(kUsageNoteRows, notes), RowStore::Write::in_steps);
}

Result<std::map<std::string, std::string>> StateStore::role_notes() {
    TRY(const auto rows, state_->rows.backend().scan(kRoleNotes));
    return notes_below(rows, kRoleNotes);
}

Status StateStore::set_role_notes(const std::map<std::string, std::string>& notes) {
    return state_->commit(note_batch(kRoleNotes, notes), RowStore::Write::in_steps);
}

Result<std::string> StateStore::takeovers() {
    TRY(const auto rows, state_->rows.backend().scan(kTakeoversNote));
    return read_note(rows, kTakeoversNote);
}

Status StateStore::set_takeovers(std::string_view text) {
    return state_->commit({.changes = {note_change(kTakeoversNote, text)}}, RowStore::Write::in_steps);
}

Result<Adjustments> StateStore::adjustments() {
    return adjustments_in(state_->rows.routing());
}

Status StateStore::put_adjustment(const Adjustment& adjustment) {
    return state_->commit({.changes = {adjustment_change(adjustment)}, .raises_version = true});
}

Status StateStore::remove_adjustment(const Adjustment& adjustment) {
    return state_->commit({.changes = {adjustment_removal(adjustment)}, .raises_version = true});
}

Result<ClusterRecords> StateStore::clusters() {
    TRY(const auto text, read_note(state_->rows.routing(), kClustersNote));
    return decode_clusters(text);
}

Status StateStore::set_clusters(const ClusterRecords& records) {
    return state_->commit({.changes = {note_change(kClustersNote, encode_clusters(records))}, .raises_version = true});
}

Result<FailoverRecord> StateStore::failover() {
    TRY(const auto text, read_note(state_->rows.routing(), kFailoverNote));
    return decode_failover(text);
}

Result<Epoch> StateStore::set_failover(FailoverRecord record) {
    Batch batch;
    TRY(record.epoch, state_->next_epoch(batch));
    batch.add(note_change(kFailoverNote, encode_failover(record)));
    TRY(state_->commit(std::move(batch)));
    return record.epoch;
}

Status StateStore::put(const std::vector<Migration>& migrations) {
    Batch batch;
    for (const auto& migration : migrations) {
        state_->put(batch, migration);
        if (!fills_step(batch.changes)) continue;
        TRY(state_->rows.commit(std::exchange(batch, {})));
    }
    return state_->commit(std::move(batch));
}

Result<TableRecords> StateStore::tables() {
    return tables_in(state_->rows.routing());
}

Status StateStore::put_tables(const TableRecords& changed) {
    Batch batch;
    for (const auto& [name, record] : changed) batch.add(table_change(name, record));
    batch.raises_version = true;
    return state_->commit(std::move(batch), RowStore::Write::in_steps);
}

Result<ServiceRecord> StateStore::service() {
    return service_in(state_->rows.routing());
}

Status StateStore::set_service(const ServiceRecord& record) {
    Batch batch;
    batch.changes = service_changes(record, state_->rows.routing());
    batch.raises_version = true;
    return state_->commit(std::move(batch), RowStore::Write::in_steps);
}

Result<std::vector<Migration>> StateStore::migrations() {
    return state_->migrations.all();
}

Result<Migration> StateStore::create(Migration migration) {
    Batch batch;
    TRY(migration.epoch, state_->next_epoch(batch));
    TRY(auto created, state_->migrations.create(batch, std::move(migration)));
    TRY(state_->commit(std::move(batch)));
    return created;
}

Result<Epoch> StateStore::set_scope(const Migration& migration) {
    Batch batch;
    TRY(const auto epoch, state_->next_epoch(batch));
    state_->migrations.update(batch, migration.id, [&](Migration& stored) {
        stored.scope = migration.scope;
        stored.follows = migration.follows;
        stored.epoch = epoch;
    });
    CheckpointStore::forget(batch, migration.id);  // of a cleanup that was stopped
    TRY(state_->commit(std::move(batch)));
    return epoch;
}

Result<Epoch> StateStore::advance(Migration migration) {
    if (!state_->migrations.contains(migration.id))
        return fail(Errc::not_found, fmt::format("state store: migration '{}' no longer exists", migration.name));
    Batch batch;
    TRY(const auto epoch, state_->next_epoch(batch));
    migration.epoch = epoch;
    state_->put(batch, migration);
    // A test makes the disk slow here, while the fence is up: requests that the fence does not hold then show.
    if (INJECT("control.slow_disk")) std::this_thread::sleep_for(Millis(300));
    TRY(state_->commit(std::move(batch)));
    return epoch;
}

Result<Epoch> StateStore::remove(ScopeId id) {
    Batch batch;
    TRY(const auto epoch, state_->next_epoch(batch));
    state_->migrations.remove(batch, id);
    CheckpointStore::forget(batch, id);
    TRY(state_->commit(std::move(batch)));
    return epoch;
}

Result<std::uint64_t> StateStore::begin_audit(const AuditEntry& entry) {
    Batch batch;
    TRY(const auto id, state_->audit.begin(batch, entry));
    TRY(state_->commit(std::move(batch)));
    return id;
}

Status StateStore::audit_rule(const std::string& rule, const std::string& value, const AuditEntry& entry) {
    // A note has the last value, because a start must not wait for the whole log.
    const auto key = "notes/rule:" + rule;
    TRY(const auto last, read_note(state_->rows.routing(), key));
    if (last == value) return ok();
    Batch batch;
    batch.add(note_change(key, value));
    TRY(state_->audit.begin(batch, entry));
    return state_->commit(std::move(batch));
}

Status StateStore::end_audit(const AuditEntry& entry) {
    Batch batch;
    TRY(state_->audit.end(batch, entry));
    TRY(state_->commit(std::move(batch)));
    state_->prune_if_due();
    return ok();
}

Result<std::vector<AuditEntry>> StateStore::audit(std::optional<std::string_view> migration, std::size_t limit) {
    state_->prune_if_due();
    return state_->audit.list(migration, limit);
}

Result<JobId> StateStore::begin_job(const JobRecord& job, const Migration& migration, const sync::PaceOrder& pace) {
    Batch batch;
    auto paced = job;
    paced.pace = pace;
    TRY(const auto id, state_->jobs.create(batch, std::move(paced)));
    state_->put(batch, migration);
    TRY(state_->commit(std::move(batch)));
    return id;
}

Status StateStore::end_job(const JobRecord& job, const Migration& migration) {
    Batch batch;
    TRY(state_->update_progress(batch, job));
    state_->put(batch, migration);
    TRY(state_->commit(std::move(batch)));
    state_->prune_if_due();
    return ok();
}

Status StateStore::add_portions(const std::vector<CheckpointRow>& portions, const JobRecord& counts,
                                const std::vector<CheckpointRow>& obsolete) {
    // The counts come last, so they never include a checkpoint that is not stored.
    Batch batch;
    CheckpointStore::replace(batch, counts.scope, obsolete, portions);
    TRY(state_->update_progress(batch, counts));
    return state_->commit(std::move(batch), RowStore::Write::in_steps);
}

Result<std::vector<CheckpointRow>> StateStore::portions(ScopeId scope) {
    return state_->checkpoints.of(scope);
}

Status StateStore::forget_portions(ScopeId scope) {
    Batch batch;
    CheckpointStore::forget(batch, scope);
    return state_->commit(std::move(batch));
}

Result<std::optional<JobRecord>> StateStore::job(JobId id) {
    return state_->jobs.find(id);
}

Result<std::optional<JobRecord>> StateStore::last_job(ScopeId scope, JobKind kind) {
    return state_->jobs.last(scope, kind);
}

Result<std::vector<JobRecord>> StateStore::running_jobs() {
    return state_->jobs.running();
}

Status StateStore::set_job_pace(JobId id, const sync::PaceOrder& order) {
    Batch batch;
    const auto set = [&](JobRecord& stored) { stored.pace = order; };
    TRY(state_->jobs.update(batch, id, set));
    return state_->commit(std::move(batch));
}

Result<sync::PaceOrder> StateStore::job_pace(JobId id) {
    TRY(const auto found, job(id));
    return found ? found->pace : sync::PaceOrder();
}

Result<std::vector<JobRecord>> StateStore::latest_jobs(std::size_t limit) {
    return state_->jobs.latest(limit);
}

Status StateStore::mark_interrupted(WallMicros now) {
    static constexpr std::string_view kWhy = "cut off by a restart; run it again";
    const auto cut_off = [now](JobRecord& stored) { fail_job(stored, kWhy, now); };
    Batch batch;
    for (const auto& running : state_->jobs.running()) {
        if (running.kind != JobKind::verify) continue;
        TRY(state_->jobs.update(batch, running.id, cut_off));
    }
    for (const auto& migration : state_->migrations.all()) {
        const auto& verify = migration.verify;
        if (verify.state != VerifyState::running) continue;
        const event::VerifyEnded ended{VerifyState::failed, verify.rows, verify.differences, std::string(kWhy)};
        state_->migrations.update(batch, migration.id, [&](Migration& stored) { apply(stored, ended, now); });
    }
    TRY(state_->commit(std::move(batch), RowStore::Write::recovery));
    return state_->audit.mark_interrupted();
}

}  // namespace penumbra::control
