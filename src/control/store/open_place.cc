#include "control/store/open_place.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "base/log.h"
#include "control/model/shadow_state.h"
#include "control/store/etcd_backend.h"
#include "control/store/record_rows.h"
#include "control/store/sqlite_backend.h"
#include "control/store/state_format.h"
#include "sync/evidence/last_writes.h"
#include "sync/evidence/written_rows.h"

namespace penumbra::control {

namespace {

Status check_no_local_state(const StatePlace& place) {
    if (!place.etcd || !SqliteBackend::exists(place.directory)) return ok();
    TRY(const auto local, SqliteBackend::snapshot(place.directory));
    TRY(const auto moved, local->scan(kMovedToNote));
    TRY(const auto epoch, local->scan(kEpochNote));
    if (epoch.empty() || !moved.empty()) return ok();
    return fail(Errc::conflict, fmt::format("{0} has its own state: move it with `penumbra state move --from {0} --to "
                                            "{1}`, or remove {0}/state.db if you do not need it",
                                            place.directory.string(), to_string(place)));
}

Status check_not_older(const StatePlace& place, const RoutingState& state) {
    TRY(const auto copy, load_routing_copy(place.directory));
    if (!is_older(state, copy)) return ok();
    auto error = place.etcd ? older_etcd(to_string(place), place.directory.string())
                            : Error{Errc::conflict,
                                    fmt::format("{0} belongs to a state in etcd. Start with --state etcd://... --data "
                                                "{0}, or run `penumbra state move --from etcd://... --to {0}`",
                                                to_string(place))};
    error.what +=
        fmt::format(". To discard that state instead, remove {}", routing_copy_path(place.directory).string());
    return fail(std::move(error));
}

/// Returns true if pending writes may be in a journal that the operator has declared lost.
Result<bool> check_journal(const StatePlace& place, const RoutingState& state, const std::string& other_journal) {
    const bool has_shadows = (state.default_phase && routing::is_shadowed(*state.default_phase)) ||
                             std::ranges::any_of(state.migrations, routing::is_shadowed, &Migration::phase);
    if (other_journal.empty() || !has_shadows) return false;
    if (place.journal_is_lost) return true;
    return fail(Errc::conflict,
                fmt::format("{}: pending writes may exist only in the journal of {}; start Penumbra there, or copy "
                            "that directory here and use it as --data. If it is lost, use --force with a --reason, "
                            "then run `penumbra verify --repair` for every migration",
                            to_string(place), other_journal));
}

/// `last` has the partitions of the unfinished writes, or else their tables, or nothing.
Status record_crash(const OpenPlace& opened, const TableRecords& tables, const sync::LastWrites& last,
                    bool lacks_journal) {
    auto open_tables = last.unfinished ? sync::TableKeys()
                       : last.tables   ? last.tables->open
                                       : sync::TableKeys{sync::kAnyTable};
    // The first tables get their records without a doubt, so a write to one of them stands for all.
    if (tables.empty() && (last.unfinished ? !last.unfinished->empty() : !open_tables.empty()))
        open_tables = {sync::kAnyTable};
    const sync::WrittenRows unfinished(known_tables(tables, {}),
                                       last.unfinished.value_or(std::vector<sync::RecordedWrite>()), open_tables);
    Batch batch;
    const auto now = Clock::system().wall_micros();
    opened.migrations->update_all(batch, [&](Migration& migration) {
        if (lacks_journal)
            apply(migration, event::WritesLost{"the journal of another proxy may have had pending writes"}, now);
        constexpr auto kWhy = "penumbra did not shut down cleanly, so a request may have reached only one cluster";
        apply(migration, event::WriterDied{kWhy, unfinished.of(migration.id, migration.scope)}, now);
    });
    return opened.rows->commit(std::move(batch), RowStore::Write::recovery);
}

Result<RoutingState> checked_state(const StatePlace& place, const Rows& rows, OpenFor purpose) {
    TRY(check_complete(rows, to_string(place)));
    TRY(auto state, routing_state_in(rows));
    if (purpose == OpenFor::serving) {
        TRY(check_present(rows, to_string(place)));
        TRY(check_no_local_state(place));
    }
    if (!place.fleet_directory && !rows.contains(kMovedToNote)) {
        TRY(check_not_older(place, state));
    }
    return state;
}

/// Brings the routing rows to today's format in memory. Returns the transactions that store the upgrade.
Result<std::vector<RowChanges>> plan_upgrade(const StatePlace& place, Backend& backend, Rows& routing) {
    TRY(const bool is_old, needs_upgrade(routing));
    if (!is_old) return std::vector<RowChanges>();
    for (const auto table : {kJobRows, kCheckpointRows}) {
        TRY(auto rows, backend.scan(table));
        routing.merge(rows);
    }
    TRY(auto steps, upgrade_steps(routing));
    for (const auto& step : steps) apply_changes(step, routing);
    std::erase_if(routing, [](const auto& row) { return !is_routing_row(row.first); });
    if (place.etcd) return steps;
    return std::vector<RowChanges>{steps | std::views::join | std::ranges::to<RowChanges>()};
}

struct Inspected {
    std::unique_ptr<Backend> backend;
    EtcdBackend* not_taken = nullptr;  ///< `backend`, if a single process has yet to take it
    Rows rows = {};
    RoutingState state = {};
    bool lacks_journal = false;
    std::vector<RowChanges> upgrade = {};  ///< `rows` have these changes, and `backend` does not yet
};

/// Reads and checks the state. A leader evicts the owner before it reads. A single process changes nothing in etcd.
Result<Inspected> inspect_place(const StatePlace& place, const storage::StateDirectory& directory, OpenFor purpose) {
    const bool leads = place.fleet_directory != nullptr;
    Inspected seen;
    if (place.etcd) {
        TRY(auto remote, EtcdBackend::inspect(*place.etcd, leads ? OwnerRole::leader : OwnerRole::single, &directory));
        if (leads) {
            TRY(remote->take());
        } else {
            seen.not_taken = remote.get();
        }
        seen.backend = std::move(remote);
    } else {
        TRY(seen.backend, SqliteBackend::open(directory.path()));
    }
    TRY(seen.rows, seen.backend->routing_rows());
    TRY(seen.upgrade, plan_upgrade(place, *seen.backend, seen.rows));
    TRY(seen.state, checked_state(place, seen.rows, purpose));
    if (seen.not_taken) {
        TRY(seen.lacks_journal, check_journal(place, seen.state, seen.not_taken->other_journal()));
    }
    return seen;
}

/// A full disk must not prevent a start.
void warn_unless_deferred(const Status& deferred) {
    if (!deferred)
        Log("state").warn("a failure of this start would cost a full verify", {kv("error", deferred.error())});
}

}  // namespace

Result<OpenPlace> open_place(const StatePlace& place, storage::StateDirectory& directory, OpenFor purpose) {
    const bool leads = place.fleet_directory != nullptr;
    // A supervisor repeats the start until etcd is back. That start still requires the last writes of the last run.
    const bool defers = place.etcd && !leads;
    if (defers) warn_unless_deferred(directory.defer_run());
    TRY(auto inspected, inspect_place(place, directory, purpose));
    auto& [backend, not_taken, rows, state, lacks_journal, upgrade] = inspected;
    if (not_taken) {
        const auto& last_run = not_taken->last_run();
        if (lacks_journal || (!last_run.empty() && !directory.knows_writes_of(last_run))) {
            // The directory is as its own last process has left it, so the later one had another journal.
            lacks_journal |= sync::LastWrites::of_previous(directory).tables.has_value();
            directory.mark_outdated();
            TRY(directory.begin_run());
        } else if (defers) {
            warn_unless_deferred(directory.defer_stored_run());
        }
        TRY(not_taken->take());
    }
    const bool has_crashed = !leads && (lacks_journal || backend->was_cut_off());
    if (has_crashed) backend->set_recovery_pending(true);
    for (const auto& step : upgrade) {
        TRY(backend->write_when_possible(step));
    }
    if (!upgrade.empty())
        Log("state").info("upgraded the state; earlier releases cannot open it", {kv("format", kStateFormat)});
    OpenPlace opened;
    opened.rows = std::make_unique<RowStore>(std::move(backend), std::move(rows));
    opened.migrations = std::make_unique<MigrationStore>(*opened.rows, std::move(state.migrations));
    if (has_crashed) {
        TRY(record_crash(opened, state.tables, sync::LastWrites::of_previous(directory), lacks_journal));
        opened.rows->backend().set_recovery_pending(false);
    }
    return opened;
}

Status begin_replacing(Backend& backend, std::string_view origin, Rows stored, const Rows& wanted) {
    TRY(check_format(stored));
    auto mark = note_change(kMovingFromNote, origin);
    mark.before = mark.after;  // a rollback must not remove the mark of an earlier attempt
    TRY(backend.write({mark, {.key = std::string(kCheckpointRows), .is_prefix = true}}));
    std::erase_if(
        stored, [](const auto& row) { return row.first == kMovingFromNote || row.first.starts_with(kCheckpointRows); });
    auto changes = difference(stored, wanted);
    // The next attempt must not take remaining rows of an earlier format for today's.
    std::ranges::stable_partition(changes, [](const RowChange& change) { return change.key != kFormatNote; });
    for (const auto& step : in_steps(std::move(changes))) {
        TRY(backend.write(step));
    }
    return ok();
}

Status finish_replacing(Backend& backend) {
    return backend.write({note_change(kMovingFromNote, "")});
}

}  // namespace penumbra::control
