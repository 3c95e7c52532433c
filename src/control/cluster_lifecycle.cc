#include "control/cluster_lifecycle.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "control/coordinator.h"
#include "control/model/listing.h"
#include "control/model/refusals.h"

namespace penumbra::control {

using routing::Side;

namespace {

/// The change of phase that ends a migration's use of the retired cluster.
ChangeOrder change_without(Side retired, std::string migration) {
    return {.migration = std::move(migration),
            .command = retired == Side::source ? Command::complete : Command::cancel};
}

/// Refuses a command that would pass more than the operator has accepted.
Status check_consent(const ClusterOrder& order, const ClusterReport& report) {
    for (const auto& [name, situation] : report.situations) {
        TRY(check_expectation(order.expectation, name, situation));
    }
    if (order.force || report.obstacles.empty()) return ok();
    return fail(Errc::conflict, fmt::format("{}. To accept that, repeat the command with --force --reason TEXT",
                                            first_items(report.obstacles, 3)));
}

}  // namespace

std::vector<std::string> ClusterLifecycle::with_primary(Side side) const {
    std::vector<std::string> names;
    for (const auto& [id, migration] : book_.all()) {
        if (routing::primary_of(migration.phase) == side) names.push_back(migration.name);
    }
    return names;
}

std::vector<std::string> ClusterLifecycle::with_shadow(Side side) const {
    std::vector<std::string> names;
    for (const auto& [id, migration] : book_.all()) {
        if (routing::is_shadowed(migration.phase) && routing::primary_of(migration.phase) != side)
            names.push_back(migration.name);
    }
    return names;
}

Task<Status> ClusterLifecycle::audited(const ClusterOrder* order, std::string command, Task<Status> work) {
    auto entry = done_entry(command.append(" ").append(routing::to_string(order->cluster)), order->by);
    entry.forced = order->force;
    entry.reason = order->reason;
    entry.outcome = "started";
    AWAIT_VALUE(entry.id, book_.on_store(&StateStore::begin_audit, entry));
    auto done = co_await std::move(work);
    entry.outcome = done ? "done" : "failed";
    if (!done) entry.error = done.error().what;
    const auto ended = co_await book_.on_store(&StateStore::end_audit, entry);
    if (!ended) log_.error("cannot store the outcome of a command", {kv("error", ended.error())});
    co_return done;
}

void ClusterLifecycle::add_lost_rows(Side rebuilt, ClusterReport& report) const {
    const Situation uncopied{.closed_gates = std::set{std::string(to_string(MoveGate::copied))}};
    const auto add = [&](const std::string& rows) {
        report.obstacles.push_back(fmt::format(
            "only the lost {} had {}, whose clients would read empty tables until you restore them from a backup",
            routing::to_string(rebuilt), rows));
    };
    const auto lost = with_primary(rebuilt);
    for (const auto& migration : lost) report.situations[migration] = uncopied;
    if (!lost.empty()) add("the rows of " + first_names(lost, 1));

    if (routing::primary_of(coordinator_.options().default_phase) != rebuilt || book_.catch_all()) return;
    std::vector<std::string> outside;
    for (const auto& table : known_tables(book_.tables(), coordinator_.surroundings().schemas())) {
        const auto has_all_rows = [&table](const Migration* migration) {
            return migration->scope.all_tenants() && migration->scope.covers_table(table.first, table.second);
        };
        const auto record = book_.tables().find(table);
        const bool is_foreign = record != book_.tables().end() && record->second.origin == TableRecord::Origin::foreign;
        if (!is_foreign && std::ranges::none_of(book_.pointers(), has_all_rows))
            outside.push_back(table.first + "." + table.second);
    }
    // Without a record of any table, Penumbra cannot tell what the lost cluster had.
    if (outside.empty() && !book_.tables().empty()) return;
    report.situations["*"] = uncopied;
    add("the rows outside migrations" + (outside.empty() ? "" : " in " + first_names(outside, 3)));
}

Task<Result<ClusterReport>> ClusterLifecycle::adopt(ClusterOrder order) {
    const auto turn = co_await commands_.take();
    if (!turn) co_return too_many();
    const auto side = order.cluster;
    const auto name = routing::to_string(side);
    const auto& with = coordinator_.surroundings();
    auto hosts = with.cluster(side).status().replacement;
    const auto record = book_.cluster(side);
    if (hosts.empty() && !with.cluster(side).is_up())
        co_return fail(Errc::conflict, fmt::format("no new cluster is reachable at the addresses of --{}; start it, or "
                                                   "restart Penumbra with its addresses",
                                                   name));
    if (hosts.empty() && !record.is_retired && !record.is_rebuilt)
        co_return fail(
            Errc::conflict,
            fmt::format("the {} is the same cluster as before and catches up automatically; there is nothing to adopt",
                        name));
    CO_TRY(check_reason(order.force, order.reason));

    ClusterReport report{with_shadow(side), {}};
    for (const auto& migration : report.migrations) report.situations[migration] = {};
    if (!hosts.empty()) {
        // An empty primary would make a repair delete the rows of its shadow.
        if (const auto shadowed = with_shadow(routing::other(side)); !shadowed.empty())
            co_return fail(Errc::conflict,
                           fmt::format("the {} is the primary of {}: run `penumbra failover --all --to {}` first, and "
                                       "cancel the migrations that are not copied",
                                       name, first_names(shadowed, 1), routing::to_string(routing::other(side))));
        if (routing::is_shadowed(coordinator_.options().default_phase))
            co_return fail(Errc::conflict,
                           fmt::format("only migrations can be copied again: restart with --phase {} first",
                                       routing::to_string(routing::only(routing::other(side)))));
        add_lost_rows(side, report);
        report.notes.push_back(
            fmt::format("Create the applications' roles on the new {} before you switch back.", name));
    }
    if (order.dry_run) co_return report;
    CO_TRY(check_consent(order, report));

    AWAIT_OK(audited(&order, "adopt", accept_cluster(side, std::move(hosts), &report)));
    co_return report;
}

Task<Status> ClusterLifecycle::accept_cluster(Side side, std::vector<std::string> hosts, ClusterReport* report) {
    auto record = book_.cluster(side);
    record.is_retired = false;
    auto storing = hosts.empty() ? store(side, std::move(record)) : replace(side, std::move(hosts));
    AWAIT_OK(std::move(storing));
    auto copied = co_await coordinator_.surroundings().copy_schema(side);
    if (!copied)
        co_return fail(std::move(copied).error().in("the cluster is adopted but lacks the schema; repeat the command"));
    for (const auto& left : copied.value()) report->notes.push_back("Fix by hand: " + left);
    co_return ok();
}

/// The migrations are marked first: from the moment that the cluster is accepted, none may fail over to it.
Task<Status> ClusterLifecycle::replace(Side side, std::vector<std::string> hosts) {
    const auto turn = co_await changes_.take(SIZE_MAX);
    const auto& with = coordinator_.surroundings();
    const Event rebuilt = event::ClusterRebuilt{side};
    for (const auto& [id, migration] : book_.all()) {
        auto done =
            co_await jobs_.stop(id, Deadline::in(Shard::here().clock(), coordinator_.options().job_stop_timeout));
        if (done) done = co_await book_.apply(id, rebuilt);
        CO_TRY(std::move(done));
        if (routing::is_shadowed(migration.phase)) with.owed.forget(side, id);
    }
    co_await coordinator_.on_schema();
    co_await with.forget_schema(side);
    const ClusterRecord record{.is_rebuilt = true, .adopted_hosts = hosts, .known_hosts = hosts};
    co_return co_await store(side, record);
}

std::vector<std::string> ClusterLifecycle::lifetime_notes(Side retired) const {
    std::map<std::string, std::vector<std::string>> names_by_detail;
    for (const auto& [id, migration] : book_.all()) {
        if (!routing::is_shadowed(migration.phase)) continue;
        const auto gate = coordinator_.facts().lifetimes_on(migration, routing::other(retired));
        if (!gate.detail.empty()) names_by_detail[gate.detail].push_back(migration.name);
    }
    std::vector<std::string> notes;
    notes.reserve(names_by_detail.size());
    for (const auto& [detail, names] : names_by_detail) {
        notes.push_back(
            fmt::format("{}: {}. After the retirement, only a DELETE ends such a row.", first_names(names, 1), detail));
    }
    return notes;
}

Task<void> ClusterLifecycle::add_closed_gates(Side retired, ClusterReport* report) {
    std::map<std::string, std::vector<std::string>> names_by_obstacle;
    for (const auto& migration : report->migrations) {
        auto trial = change_without(retired, migration);
        trial.dry_run = true;
        auto tried = co_await coordinator_.change(trial);
        if (tried.refusal) {
            // Such a refusal comes before the gates, and a forced command would pass them too.
            names_by_obstacle[tried.refusal->what].push_back(migration);
            trial.force = true;
            trial.reason = "a dry run";
            tried = co_await coordinator_.change(trial);
        }
        report->situations[migration] = tried.situation();
        for (const auto& gate : tried.gates) {
            if (!gate.passed)
                names_by_obstacle[fmt::format("{}: {}", to_string(gate.gate), gate.detail)].push_back(migration);
        }
    }
    for (const auto& [obstacle, names] : names_by_obstacle)
        report->obstacles.push_back(fmt::format("{}: {}", first_names(names, 1), obstacle));
}

Task<Result<ClusterReport>> ClusterLifecycle::retire(ClusterOrder order) {
    const auto turn = co_await commands_.take();
    if (!turn) co_return too_many();
    const auto side = order.cluster;
    const auto name = routing::to_string(side);
    const auto survivor = routing::other(side);
    const auto& with = coordinator_.surroundings();
    const auto default_phase = coordinator_.options().default_phase;
    if (coordinator_.health().state_of(survivor) != ClusterState::up)
        co_return fail(Errc::conflict,
                       fmt::format("the {} is not up, so the {} is still needed", routing::to_string(survivor), name));
    if (const auto shadowed = with_shadow(survivor); !shadowed.empty())
        co_return fail(Errc::conflict, fmt::format("the {} is the primary of {}: run `penumbra failover --all --to {}` "
                                                   "first, and cancel the migrations that are not copied",
                                                   name, first_names(shadowed, 1), routing::to_string(survivor)));
    if (routing::is_shadowed(default_phase))
        co_return fail(Errc::conflict,
                       fmt::format("--phase {} uses both clusters: restart with --phase {} first",
                                   routing::to_string(default_phase), routing::to_string(routing::only(survivor))));
    const bool serves_rest = routing::primary_of(default_phase) == side && !book_.has_moved_everything();
    const auto lost = with_primary(side);
    if (with.cluster(side).is_up() && (serves_rest || !lost.empty()))
        co_return fail(
            Errc::conflict,
            fmt::format("the {} is up and serves {}; migrate them first", name,
                        serves_rest ? "the tenants and tables outside migrations (`penumbra finish` lists them)"
                                    : first_names(lost, 1)));

    CO_TRY(check_reason(order.force, order.reason));

    ClusterReport report{with_shadow(side), lifetime_notes(side)};
    co_await add_closed_gates(side, &report);
    if (!lost.empty())
        report.notes.push_back(fmt::format("Only the {} had the rows of {}. Their clients keep getting errors.", name,
                                           first_names(lost, 1)));
    if (serves_rest)
        report.notes.push_back(
            fmt::format("Tenants and tables outside migrations get errors until you restart with --phase {}.",
                        routing::to_string(routing::only(survivor))));
    if (order.dry_run) co_return report;
    CO_TRY(check_consent(order, report));

    AWAIT_OK(audited(&order, "retire", leave_cluster(&order, &report)));
    co_return report;
}

Task<Status> ClusterLifecycle::leave_cluster(const ClusterOrder* order, ClusterReport* report) {
    const auto side = order->cluster;
    const auto name = routing::to_string(side);
    const auto& with = coordinator_.surroundings();
    for (const auto& migration : report->migrations) {
        auto change = change_without(side, migration);
        change.force = order->force;
        change.reason = fmt::format("the {} is retired", name);
        change.by = order->by;
        change.expectation = order->expectation ? Situations{{migration, order->expectation->at(migration)}}
                                                : Situations{{migration, {report->situations[migration].phase}}};
        auto changed = co_await coordinator_.change(change);
        if (const auto found = book_.lookup(migration); found && changed.comparison) {
            AWAIT_OK(jobs_.wait(found->id, Deadline::never()));
            change.comparison = changed.comparison;
            changed = co_await coordinator_.change(change);
        }
        if (changed.refusal) co_return fail(changed.refusal->in(migration));
    }
    const auto is_shadowed = [](const Migration* migration) { return routing::is_shadowed(migration->phase); };
    if (std::ranges::any_of(book_.pointers(), is_shadowed))
        co_return fail(Errc::conflict, fmt::format("a migration has begun to use the {} meanwhile", name));
    auto record = book_.cluster(side);
    record.is_retired = true;
    AWAIT_OK(store(side, record));
    co_await coordinator_.on_schema();
    co_await with.forget_schema(side);
    with.owed.forget(routing::kDefaultScope);  // logged batches over both clusters, none of them acknowledged
    co_return ok();
}

Task<Status> ClusterLifecycle::store(routing::Side side, ClusterRecord record) {
    AWAIT_OK(book_.set_cluster(side, std::move(record)));
    coordinator_.surroundings().evidence.clusters_changed->notify();
    co_return ok();
}

Task<Deadline> ClusterLifecycle::poll() {
    constexpr std::size_t kJobsAtOnce = 4;
    const auto& clock = Shard::here().clock();
    const auto turn = co_await commands_.take(0);
    if (!turn) co_return Deadline{clock.now()};
    Deadline next;
    std::vector<routing::ScopeId> open;
    std::size_t running = 0;
    for (const auto& [id, migration] : book_.all()) {
        if (!migration.sync.is_in_doubt()) continue;
        open.push_back(id);
        const auto job = jobs_.running(id);
        running += job ? 1 : 0;
        const auto voids_verify = [](const Doubt& doubt) { return !doubt.precedes_verify && doubt.rows.is_all(); };
        // The next verify has to read every row again. One that waits begins after the doubt anyway.
        if (!job || job->kind != JobKind::verify || !has_started(*job) ||
            std::ranges::none_of(migration.sync.doubts, voids_verify))
            continue;
        const auto progress = jobs_.at_work(id)->progress;
        if (progress.rows > 0) jobs_.request_stop(id);
        if (progress.rows == 0 && progress.waits.empty()) next = {clock.now()};  // It is about to read.
    }
    const auto& with = coordinator_.surroundings();
    for (const auto id : open) {
        const auto* migration = book_.find(id);
        if (!migration || running >= kJobsAtOnce || (with.others && !with.others->may_resync(id))) continue;
        const auto health = coordinator_.health().of(*migration);
        const bool is_copy = health.next_job == NextJob::copy;
        const auto pending = with.owed.of(routing::other(routing::primary_of(migration->phase)), id);
        // The resyncs of a suspect primary stay pending until its verify has ended.
        const bool awaits_replay =
            !is_copy && !health.is_primary_suspect && health.pending > pending_limit(pending, coordinator_.options());
        if (const auto at = health.starts_next_job_at)
            next = next.or_sooner(Deadline::in(clock, Micros(*at - clock.wall_micros())));
        if (!health.starts_next_job || awaits_replay) continue;
        ++running;
        const PaceChange pace;
        const std::string by = "penumbra";
        const VerifyExtent extent{.skips_proven_rows = true};
        const auto name = migration->name;
        const auto started = co_await coordinator_.start_job(name, is_copy ? JobKind::copy : JobKind::verify,
                                                             health.next_job == NextJob::repair, pace, by,
                                                             RepairMandate::automatic, extent);
        if (started) {
            started_[id] = started.value().record;
            continue;
        }
        log_.limited(start_failures_, clock.now())
            .warn("cannot start the job that brings a shadow back in step",
                  {kv("migration", name), kv("error", started.error())});
        next = {clock.now()};
    }
    co_return next;
}

Task<bool> ClusterLifecycle::see_clusters() {
    const auto turn = co_await commands_.take(0);
    if (!turn) co_return false;
    bool are_stored = true;
    const auto& with = coordinator_.surroundings();
    for (const auto side : routing::kSides) {
        auto record = book_.cluster(side);
        record.is_rebuilt = record.is_rebuilt && with_shadow(routing::other(side)).empty();
        if (auto status = with.cluster(side).status(); with.cluster(side).is_up() && !status.hosts.empty()) {
            record.known_hosts = std::move(status.hosts);
            record.name = std::move(status.name);
            record.datacenter = std::move(status.local_datacenter);
            record.rack = std::move(status.rack);
        }
        if (record == book_.cluster(side)) continue;
        const auto stored = co_await store(side, record);
        if (stored) continue;
        log_.error("cannot store the state of a cluster", {kv("error", stored.error())});
        are_stored = false;
    }
    co_return are_stored;
}

}  // namespace penumbra::control
