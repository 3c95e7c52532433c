#include "control/store/state_recovery.h"

#include <algorithm>
#include <iostream>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/input_file.h"
#include "base/log.h"
#include "base/output_file.h"
#include "control/model/shadow_state.h"
#include "control/store/etcd_backend.h"
#include "control/store/job_store.h"
#include "control/store/open_place.h"
#include "control/store/record_rows.h"
#include "control/store/row_archive.h"
#include "control/store/sqlite_backend.h"
#include "control/store/state_format.h"
#include "control/store/takeovers.h"
#include "storage/whole_file.h"

namespace penumbra::control {

namespace {

constexpr std::string_view kBackupKind = "penumbra-backup";

/// Reads all rows but the checkpoints. They are void after a recovery, because the journal has moved on.
Result<Rows> without_checkpoints(const std::function<Result<Rows>(std::string_view)>& scan) {
    Rows rows;
    for (const auto table : {kMigrationRows, kNoteRows, kSequenceRows, kJobRows, kAuditRows}) {
        TRY(auto part, scan(table));
        rows.merge(part);
    }
    return rows;
}

Result<Rows> without_checkpoints(Backend& backend) {
    return without_checkpoints([&](std::string_view table) { return backend.scan(table); });
}

Result<Rows> snapshot_of(const StatePlace& place) {
    if (!place.etcd) {
        if (!SqliteBackend::exists(place.directory)) return Rows();
        TRY(const auto local, SqliteBackend::snapshot(place.directory));
        return without_checkpoints(*local);
    }
    EtcdKeys keys(*place.etcd);
    TRY(keys.connect());
    TRY(const auto now, keys.ownership());
    const auto scan = [&](std::string_view table) { return keys.rows_below(table, now.revision); };
    TRY(auto rows, without_checkpoints(scan));
    TRY(auto record, keys.client().get(keys.key(kFleetRecordKey), now.revision));
    if (record.revision != 0) rows.emplace(kFleetRecordKey, std::move(record.value));
    return rows;
}

/// Raises the counters of `state` to those in `rows`. A damaged counter is being replaced, so it counts as zero.
void keep_counters(RoutingState& state, const Rows& rows) {
    const auto highest = [&](std::string_view key, std::uint64_t own) {
        const auto stored = read_number(rows, key);
        return stored ? std::max(own, stored.value()) : own;
    };
    state.epoch = routing::Epoch(highest(kEpochNote, state.epoch.value()));
    state.version = highest(kVersionNote, state.version);
    state.last_migration_id = highest(kLastMigrationId, state.last_migration_id);
    state.last_job_id = highest(kLastJobId, state.last_job_id);
    state.last_audit_id = highest(kLastAuditId, state.last_audit_id);
}

/// The assessments of `history` that have a closed gate. A lost primary cannot be assessed again, so only they can name
/// what a failover breaks. Open gates of the past prove nothing, and neither does the other direction.
/// A damaged note must not stop the recovery. Without assessments, the migrations count as not checked.
std::string closed_assessments(const Rows& history, const RoutingState& state) {
    const auto text = read_note(history, kTakeoversNote);
    const auto stored = text ? decode_takeovers(text.value()) : Result<TakeoverMap>(fail(text.error()));
    if (!stored) Log("control").warn("the stored assessments cannot be read", {kv("error", stored.error())});
    const auto all = stored ? stored.value() : TakeoverMap();
    TakeoverMap closed;
    for (const auto& migration : state.migrations) {
        const auto last = all.find(migration.id);
        if (last != all.end() && !last->second->is_ready() &&
            routing::primary_of(last->second->phase) == routing::primary_of(migration.phase))
            closed.insert(*last);
    }
    return encode_takeovers(closed);
}

/// Stores `state` with the jobs and audit entries of `history`, and leaves finish_replacing() to the caller.
/// `verb` is "rebuild" or "restore".
Result<RoutingState> recover(Backend& backend, std::string_view verb, const Rows& stored, RoutingState state,
                             const Rows& history, bool phases_are_known, WallMicros now) {
    const auto why = fmt::format("`penumbra state {}` replaced the state", verb);
    keep_counters(state, stored);
    ++state.version;
    for (auto& migration : state.migrations) {
        state.last_migration_id = std::max<std::uint64_t>(state.last_migration_id, migration.id.value());
        apply(migration, event::StateRestored{why, phases_are_known}, now);
    }
    state.service.was_restored |= verb == "restore";
    // These changes may have been applied since. The leader's disk has those that are still pending.
    for (const auto& change : std::exchange(state.service.pending_ddl, {}))
        state.service.inherited_ddl.erase(change.at);
    // The nodes may have been replaced since the backup, or both clusters restored elsewhere.
    for (auto& cluster : state.clusters) {
        if (verb == "restore") cluster.known_hosts.clear();
    }
    if (!phases_are_known && state.default_phase != routing::Phase::target_only) state.service.unconfirmed = {""};
    // A proxy's copy may lack the last versions that the clusters have.
    if (verb == "rebuild") state.service.identity.serials.clear();

    Rows wanted;
    TRY(auto jobs, jobs_in(history, history));
    for (auto& job : jobs) {
        if (job.state == JobState::running) fail_job(job, why, now);
        wanted.merge(rows_of(job));
    }
    for (const auto* rows : {&history, &stored}) {
        wanted.merge(rows_with_prefix(*rows, kAuditRows));
        wanted.merge(rows_with_prefix(*rows, kAuditNoteRows));
    }
    // The gates judge the users and statements that were seen. Without them they would open.
    for (const auto* rows : {&stored, &history}) wanted.merge(rows_with_prefix(*rows, kUsageNoteRows));
    for (const auto* rows : {&stored, &history}) wanted.merge(rows_with_prefix(*rows, kRoleNotes));
    set_note(wanted, kTakeoversNote, closed_assessments(history, state));
    AuditEntry entry;
    entry.id = ++state.last_audit_id;
    entry.at = now;
    entry.command = verb;
    entry.outcome = "done";
    entry.epoch = state.epoch.value();
    wanted.merge(rows_of(entry));
    wanted.merge(rows_of(state));
    TRY(begin_replacing(backend, verb, stored, wanted));
    return state;
}

routing::Side default_primary(const RoutingState& state) {
    return routing::primary_of(state.default_phase.value_or(routing::Phase::source_only));
}

/// The migrations whose primary is not the default one, as names by their tenants and tables.
std::map<std::string, std::string> moved_scopes(const RoutingState& state) {
    std::map<std::string, std::string> moved;
    for (const auto& migration : state.migrations) {
        const bool fails_over =
            migration.epoch < state.failover.epoch && std::ranges::count(state.failover.scopes, migration.id) > 0;
        if ((fails_over ? state.failover.to : routing::primary_of(migration.phase)) == default_primary(state)) continue;
        auto selection = fmt::format("{}", migration.scope.tenants);
        for (const auto& pattern : migration.scope.allow) selection += fmt::format(" +{}", pattern.text());
        for (const auto& pattern : migration.scope.deny) selection += fmt::format(" -{}", pattern.text());
        moved.emplace(std::move(selection), migration.name);
    }
    return moved;
}

Status check_no_rollback(const RoutingState& backup, const RoutingState& known, std::string_view where) {
    if (is_older(known, backup)) return ok();
    std::set<std::string> names;
    if (default_primary(backup) != default_primary(known)) names.emplace("the default phase");
    for (const auto& [one, other] : {std::pair(&backup, &known), std::pair(&known, &backup)}) {
        const auto others = moved_scopes(*other);
        for (const auto& [selection, name] : moved_scopes(*one)) {
            if (!others.contains(selection)) names.insert(name);
        }
    }
    if (names.empty()) return ok();
    return fail(Errc::conflict,
                fmt::format("the backup is older than {}, and would return tenants to a cluster that they left: {}. "
                            "Use a newer backup, or `penumbra state rebuild` for etcd. --allow-rollback restores it "
                            "anyway; applications may then miss acknowledged writes",
                            where, fmt::join(names, ", ")));
}

Status check_restorable(const StatePlace& place, const Rows& stored, const RoutingState& backup,
                        const RoutingState& copy, RestoreOptions options) {
    TRY(check_format(stored));
    TRY(const auto unfinished, read_note(stored, kMovingFromNote));
    if (!stored.empty() && unfinished != "restore" && !options.force)
        return fail(Errc::conflict, fmt::format("{} already has a state; --force replaces it", to_string(place)));
    if (options.allow_rollback) return ok();
    TRY(check_no_rollback(backup, copy, routing_copy_path(place.directory).string()));
    const auto current = routing_state_in(stored);
    if (current) return check_no_rollback(backup, current.value(), to_string(place));
    return fail(current.error().in(
        fmt::format("cannot compare {} with the backup, so --allow-rollback is required", to_string(place))));
}

Result<Rows> read_backup(const std::filesystem::path& file) {
    TRY(const auto bytes, read_input(file, {.most_bytes = SIZE_MAX, .standard_input = &std::cin}));
    auto rows = unpack_rows(kBackupKind, bytes);
    if (!rows) return fail(std::move(rows).error().in(file.string()));
    return rows;
}

Status write_backup(const std::filesystem::path& file, std::string_view bytes) {
    if (file == "-") return write_output(file, bytes);
    std::error_code unknown;
    if (std::filesystem::exists(file, unknown) && (!std::filesystem::is_regular_file(file, unknown) ||
                                                   (!std::filesystem::is_empty(file, unknown) && !read_backup(file))))
        return fail(Errc::conflict, fmt::format("{} exists and is not a backup; name another file", file.string()));
    // A backup must be durable, which write_output() does not promise. A link keeps pointing to it.
    const auto linked = std::filesystem::canonical(file, unknown);
    if (unknown && std::filesystem::is_symlink(file, unknown))
        return fail(Errc::conflict, fmt::format("{} is a link to nothing; name another file", file.string()));
    return storage::write_whole(linked.empty() ? std::filesystem::absolute(file) : linked, bytes);
}

Result<RoutingState> rebuild_etcd(const etcd::Options& etcd, const RoutingState& state, WallMicros now) {
    // The owner of a later format must not be evicted.
    EtcdKeys keys(etcd);
    TRY(keys.connect());
    TRY(const auto format, keys.rows_below(kFormatNote, 0));
    TRY(check_format(format));
    TRY(const auto backend, EtcdBackend::inspect(etcd, OwnerRole::rebuild, nullptr));
    TRY(backend->take());
    TRY(const auto stored, without_checkpoints(*backend));
    const auto history = upgraded(stored);  // It fails for a damaged format note, which the rebuild replaces.
    TRY(auto rebuilt, recover(*backend, "rebuild", stored, state, history ? history.value() : stored, true, now));
    TRY(finish_replacing(*backend));
    return rebuilt;
}

}  // namespace

Result<RoutingState> back_up_state(const StatePlace& place, const std::filesystem::path& file) {
    TRY(auto stored, snapshot_of(place));
    TRY(const auto rows, upgraded(std::move(stored)));
    TRY(check_present(rows, to_string(place)));
    if (!rows.contains(kEpochNote))
        return fail(Errc::not_found, fmt::format("there is no state in {}", to_string(place)));
    TRY(auto state, routing_state_in(rows));
    TRY(write_backup(file, pack_rows(kBackupKind, rows)));
    return state;
}

Result<RoutingState> restore_state(const StatePlace& place, const std::filesystem::path& file, RestoreOptions options,
                                   WallMicros now) {
    TRY(auto saved, read_backup(file));
    TRY(const auto backup, upgraded(std::move(saved)));
    TRY(auto state, routing_state_in(backup));
    std::unique_ptr<storage::StateDirectory> directory;
    RoutingState copy;
    if (!place.directory.empty()) {
        TRY(directory, storage::StateDirectory::open(place.directory));
        TRY(copy, load_routing_copy(place.directory));
    }
    std::unique_ptr<EtcdBackend> remote;
    std::unique_ptr<Backend> local;
    if (place.etcd) {
        TRY(remote, EtcdBackend::inspect(*place.etcd, OwnerRole::restore, directory.get()));
    } else {
        // The server's next start must still see a crash if this restore is refused, so the check only reads.
        TRY(const auto before, snapshot_of(place));
        TRY(check_restorable(place, before, state, copy, options));
        TRY(local, SqliteBackend::open(place.directory));
    }
    Backend& backend = remote ? *remote : *local;
    TRY(const auto stored, without_checkpoints(backend));
    if (remote) {
        TRY(check_restorable(place, stored, state, copy, options));
        TRY(remote->take());
    }
    // check_restorable() has compared the backup with every state that is not older.
    const auto current = routing_state_in(stored);
    const auto is_witness = [&state](const RoutingState& other) {
        const auto& known = other.service.identity;
        const auto& saved_id = state.service.identity.id;
        return !is_older(other, state) && !awaits_confirmation(other) && !known.is_restored && known.stopped.empty() &&
               (saved_id.empty() || saved_id == known.id);
    };
    const auto* witness = is_witness(copy) ? &copy : nullptr;
    if (current && !stored.contains(kMovingFromNote) && is_witness(current.value()) &&
        (!witness || !is_older(current.value(), copy)))
        witness = &current.value();
    const bool is_compared = witness != nullptr;
    // The clusters know a witness, so the restored state continues its entry. Otherwise it has to take over.
    auto& identity = state.service.identity;
    if (is_compared) identity = witness->service.identity;
    identity.stopped.clear();
    if (witness == &copy) identity.serials.clear();  // as in a rebuild
    identity.is_restored = !identity.id.empty() && (!is_compared || options.allow_rollback);
    identity.is_imposed = identity.is_restored && options.allow_rollback;
    keep_counters(state, rows_of(copy));
    TRY(auto restored,
        recover(backend, "restore", stored, std::move(state), backup, is_compared || options.allow_rollback, now));
    backend.set_recovery_pending(false);
    if (remote) {
        const auto record = backup.find(kFleetRecordKey);
        TRY(remote->write_key(kFleetRecordKey, record == backup.end() ? std::nullopt : std::optional(record->second)));
    }
    if (directory) {
        TRY(remote ? save_routing_copy(place.directory, restored) : remove_routing_copy(place.directory));
    }
    TRY(finish_replacing(backend));
    return restored;
}

Status StateStore::rebuild(const etcd::Options& etcd, const RoutingState& state, WallMicros now) {
    TRY(rebuild_etcd(etcd, state, now));
    return ok();
}

Result<RoutingState> rebuild_from_copy(const etcd::Options& etcd, const std::filesystem::path& directory, bool force,
                                       WallMicros now) {
    const auto file = routing_copy_path(directory);
    if (std::error_code unknown; !std::filesystem::exists(file, unknown)) {
        return fail(
            Errc::not_found,
            fmt::format("{} does not exist. Pass the server's --data directory, or use `penumbra state restore`",
                        file.string()));
    }
    TRY(const auto lock, storage::StateDirectory::open(directory));
    TRY(const auto copy, load_routing_copy(directory));
    if (!force) {
        TRY(const auto rows, snapshot_of({{}, etcd}));
        TRY(const auto current, routing_state_in(rows));
        const bool is_unfinished = rows.contains(kMovingFromNote) && current.epoch <= copy.epoch;
        if (!is_unfinished && !is_older(current, copy)) {
            return fail(Errc::conflict, fmt::format("{} is not older than {}, so it needs no rebuild. --force replaces "
                                                    "it anyway, which undoes every change that the copy lacks",
                                                    to_string(etcd), file.string()));
        }
    }
    TRY(auto rebuilt, rebuild_etcd(etcd, copy, now));
    TRY(save_routing_copy(directory, rebuilt));
    return rebuilt;
}

}  // namespace penumbra::control
