#include "sim/round/checkers.h"

#include <algorithm>
#include <functional>
#include <thread>

#include <fmt/format.h>

#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/round/only_copies.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

/// Client requests leave a proxy on its shards, and schema changes on its main thread.
bool is_background(const Endpoint& client) {
    const auto origin = network::origin_of(client);
    return origin && origin->thread.starts_with("background");
}

/// A cluster that lacks a change of the schema has other columns, which Penumbra reports in its own way.
bool has_columns_of(const ResultSet& result, const AppTable& table) {
    const auto& columns = table.empty.catalog().table(table.keyspace, table.name)->columns;
    return std::ranges::equal(result.columns, columns, {}, &ResultColumn::name, &cql::ColumnDef::name);
}

const Partition* partition_of(Tables& tables, const Change& change) {
    for (const auto* partition : tables.partitions()) {
        const auto& table = partition->table();
        if (table.name != change.table || table.keyspace != change.keyspace || !has_columns_of(change.after, table))
            continue;
        Words key;
        for (const auto& cell : change.partition_key)
            key.push_back(cql::to_literal(*change.after.columns[key.size()].type, cql::view_of(cell)).value());
        if (key == partition->key()) return partition;
    }
    return nullptr;
}

/// Whether a cleanup has covered some rows of the partition's migration in that view.
bool has_cleaned_owner(const World& world, const View& view, const Partition& partition) {
    const auto* const owner = owner_in(view, partition);
    return owner && std::ranges::any_of(world.application.cleaned,
                                        [&](const Partition* cleaned) { return owner_in(view, *cleaned) == owner; });
}

/// Penumbra refuses old timestamps in all rows of a migration if a cleanup has covered some of them. The step may
/// have deleted that migration since, so the view from `before` it counts too.
bool is_refused_after_cleanup(const World& world, const View& before, const Violation& violation,
                              const Partition& partition) {
    const auto& text = violation.text;
    const auto number_after = [&](std::string_view phrase) -> std::optional<std::int64_t> {
        const auto at = text.find(phrase);
        if (at == std::string::npos) return std::nullopt;
        return std::stoll(text.substr(at + phrase.size()));
    };
    const auto cleaned_at = number_after("a cleanup deleted rows of this migration on the target at timestamp ");
    if (!cleaned_at) return false;
    if (!has_cleaned_owner(world, world.view, partition) && !has_cleaned_owner(world, before, partition)) return false;
    const auto dated = number_after("a skewed client dated it ");
    return text.find("USING TIMESTAMP") != std::string::npos || (dated && *dated <= *cleaned_at);
}

/// Whether that cluster has all rows of the other one, and more.
bool has_only_extra_rows(World& world, Side side, const Partition& partition) {
    const auto more = world.site(side).cluster().read(partition.select());
    const auto fewer = world.site(other(side)).cluster().read(partition.select());
    if (!more || !fewer) return false;
    const auto& rows = more.value().rows;
    const auto is_kept = [&](const ResultRow& row) { return std::ranges::find(rows, row) != rows.end(); };
    return rows.size() > fewer.value().rows.size() && std::ranges::all_of(fewer.value().rows, is_kept);
}

/// The remaining TTL and the timestamp of the column `n`, by row.
std::map<int, std::pair<int, std::int64_t>> times_on(Site& site, const Partition& partition) {
    const auto& table = partition.table();
    const auto result = site.cluster().read(partition.bind(
        fmt::format("SELECT id, ttl(n) AS life, writetime(n) FROM {} WHERE {}", table.full_name(), table.where())));
    std::map<int, std::pair<int, std::int64_t>> times;
    if (!result) return times;  // The comparison of the values reports that.
    for (const auto& row : result.value().rows) {
        if (!row.front() || !row.back()) continue;
        times[int_of(result.value(), row, "id").value()] = {int_of(result.value(), row, "life").value_or(0),
                                                            cql::decode_bigint(*row.back()).value()};
    }
    return times;
}

}  // namespace

Checkers::Checkers(World& world) : world_(world), excuses_(world), background_(world) {
    for (const auto side : routing::kSides) {
        world.site(side).cluster().observe({.wants = is_background,
                                            .on_change = [this, side](const Change& change) { observe(side, change); },
                                            .on_read = [this](const Read& read) { background_.observe(read); },
                                            .on_allowed = std::bind_front(&Checkers::observe_allowed, this, side)});
    }
}

void Checkers::observe_allowed(Side side, std::string_view user, std::string_view statement) {
    if (statement.find(kForbidden) == std::string_view::npos) return;
    world_.history.violate(
        {"lent_right", fmt::format("the {} got this from the user '{}': {}", to_string(side), user, statement)});
}

void Checkers::observe(Side side, const Change& change) {
    background_.observe(change);
    if (change.kind != Change::Kind::write || change.before.rows == change.after.rows) return;
    world_.history.count("background writes judged");
    const auto* const partition = partition_of(world_.application.tables, change);
    if (!partition) return;
    world_.history.note(fmt::format("Penumbra writes to the {}: {}", to_string(side), change.statement),
                        partition->name());
    written_at_[partition] = elapsed();
    if (world_.is_restoring || partition->mismatch(partition->select(), change.before, elapsed())) return;
    const auto wrong = partition->mismatch(partition->select(), change.after, elapsed());
    if (!wrong) return;
    const auto text = fmt::format("{} left {}", change.statement, *wrong);
    // A pending write that has expired gets a TTL of one second, so that it still replaces older values. A failover
    // serves no client until then.
    const auto* const owner = world_.owner_of(*partition);
    const bool is_unread = change.is_fleeting && owner && owner->has_switched &&
                           served_epochs_[owner->name] != owner->epoch && !owner->is_served;
    if (!partition->is_excused && !is_unread) damages_.push_back({partition, side, text});
    if (const auto copy = world_.only_copies.find(partition);
        copy != world_.only_copies.end() && copy->second.whole_on == side && !change.is_fleeting) {
        world_.history.report({"only_copy_repaired",
                               fmt::format("only the {} had all acknowledged writes, and {}", to_string(side), text),
                               partition->name()});
    }
}

void Checkers::check() {
    check_processes();
    // Without a view, the excuses of a failover are not known yet.
    if (!world_.refresh()) return;
    excuses_.grant();
    check_authorities();
    check_answers();
    check_shadows();
    check_only_copies(world_);
    background_.check();
    excuses_.review();
    previous_view_ = world_.view;
    for (const auto& migration : world_.view.migrations) {
        if (migration.is_served) served_epochs_[migration.name] = migration.epoch;
    }
}

void Checkers::check_without_view() {
    check_processes();
    check_answers();
}

void Checkers::check_processes() {
    for (const auto& process : Process::all()) {
        const auto status = process.exit_status();
        if (status && status->kind == ExitStatus::Kind::crashed)
            world_.history.violate({"crash", fmt::format("{}: {}", process.name(), tail_of(process.errors(), 3))});
    }
    for (const auto side : routing::kSides) {
        for (const auto& statement : world_.site(side).cluster().unsupported())
            world_.history.violate({"not_simulated", statement});
    }
    world_.supervise();
}

std::string_view Checkers::excuse_of_error(const Suspicion& suspicion) {
    const auto& [violation, partitions] = suspicion;
    if (violation.kind != "needless_error" && violation.kind != "worse_than_direct" && violation.kind != "lost_right")
        return {};
    const auto lacks = [this](Side side, const Partition* partition) {
        return !world_.site(side).cluster().catalog().table(partition->table().keyspace, partition->table().name);
    };
    const auto lacks_a_table = [&, &named = partitions](Side side) {
        return std::ranges::any_of(named, std::bind_front(lacks, side));
    };
    const auto is_lost = [&](const Partition* partition) { return lacks(world_.authority_of(*partition), partition); };
    if (partitions.size() > 1 && std::ranges::all_of(routing::kSides, lacks_a_table)) return "batch_without_cluster";
    const bool meets_replaced_cluster = violation.text.find("has the host id") != std::string::npos;
    if (!world_.rebuilt.empty() && partitions.size() > 1 && meets_replaced_cluster) return "scan_without_cluster";
    if (world_.has_lost_disk && std::ranges::any_of(partitions, is_lost)) return "change_lost_with_disk";
    if (is_refused_after_cleanup(world_, previous_view_, violation, *partitions.front()))
        return "old_write_after_cleanup";
    if (world_.features.has(Feature::refused_old_writes) && violation.text.contains("lacks the tombstones of"))
        return "old_write_refused";
    if (world_.features.has(Feature::skewed_clocks) &&
        violation.text.find("the new primary has a later timestamp") != std::string::npos)
        return "skewed_write_refused";
    return {};
}

void Checkers::check_answers() {
    for (auto& suspicion : std::exchange(world_.application.suspicions, {})) {
        if (std::ranges::any_of(suspicion.partitions, &Partition::is_excused)) continue;
        if (const auto excuse = excuse_of_error(suspicion); !excuse.empty()) {
            world_.history.count_excuse(excuse);
        } else if (suspicion.violation.kind != "worse_than_direct") {
            world_.history.violate(std::move(suspicion.violation));
        } else if (kept_authority(*suspicion.partitions.front())) {  // Otherwise the wrong cluster was asked.
            world_.history.report(std::move(suspicion.violation));
        }
    }
}

/// Whether its phase has not changed since the previous view.
bool Checkers::kept_authority(const Partition& partition) const {
    const auto* const owner = world_.owner_of(partition);
    if (!owner) {
        const auto* const deleted = owner_in(previous_view_, partition);
        return !deleted || deleted->primary() == Side::source;
    }
    const auto* const before = previous_view_.find(owner->name);
    return before && before->epoch == owner->epoch;
}

void Checkers::check_authorities() {
    for (const auto& [partition, side, text] : std::exchange(damages_, {})) {
        if (partition->is_excused || !partition->table().is_in_use || world_.authority_of(*partition) != side ||
            !kept_authority(*partition))
            continue;
        world_.history.violate(
            {"authority_changed", fmt::format("on the {}, {}", to_string(side), text), partition->name()});
    }
}

void Checkers::check_shadows() {
    for (const auto& migration : world_.view.migrations) {
        const auto shadow = other(migration.primary());
        // With pending writes the claim covers the journal too, and the reads after a failover judge it.
        if (migration.sync != "in_step" || migration.pending > 0 || world_.view.state_of(shadow) != "up" ||
            world_.disturbances.has_fault(to_string(shadow)))
            continue;
        world_.history.count("claims of in_step judged");
        if (world_.features.has(Feature::cold_table)) check_cold_table(migration);
        for (const auto* partition : world_.partitions_of(migration.name)) {
            // A job or a follow-up removes an unacknowledged write from the shadow cell by cell.
            const auto written = written_at_.find(partition);
            // The repair after a crash begins a moment after the start.
            const bool has_just_started =
                world_.proxy_restarted_at && elapsed() < *world_.proxy_restarted_at + Millis(500);
            const bool is_in_repair = migration.has_job || has_just_started ||
                                      (written != written_at_.end() && elapsed() - written->second < Millis(500));
            if (partition->is_excused || (is_in_repair && partition->has_unknown_write())) continue;
            const auto stored = world_.site(shadow).cluster().read(partition->select());
            const auto wrong = stored ? partition->mismatch(partition->select(), stored.value(), elapsed())
                                      : "the error " + stored.error().what;
            if (!wrong) {
                check_replicas(shadow, *partition);
                // A primary that has just lost its files may have the same values from earlier writes.
                if (!world_.disturbances.has_fault(to_string(migration.primary()))) check_times(*partition);
                continue;
            }
            if (is_left_to_search(migration, *partition)) continue;
            const auto text = fmt::format("{} is in_step, but on the {} {} gives {}", migration.name, to_string(shadow),
                                          partition->select(), *wrong);
            world_.history.violate({"false_in_step", text, partition->name()});
        }
    }
}

/// No read tells another writer's key-only row from an expired lock. The search for expired rows finds out, and it
/// requires the proof and a running proxy. So the partition is judged a moment after these have returned.
bool Checkers::is_left_to_search(const MigrationView& migration, const Partition& partition) const {
    constexpr Seconds kSearchTime{5};
    if (!world_.features.has(Feature::ttl_locks) || partition.table().columns != Columns::none) return false;
    const auto* const before = previous_view_.find(migration.name);
    const bool lacked_proof = before && before->sync == "unknown";
    const bool lacked_proxy =
        !world_.deployment.is_fleet() && world_.disturbances.was_proxy_stalled_since(elapsed() - kSearchTime);
    if (!lacked_proof && !(lacked_proxy && has_only_extra_rows(world_, other(migration.primary()), partition)))
        return false;
    world_.history.count_excuse("left_to_search");
    std::this_thread::sleep_for(kSearchTime);
    return true;
}

/// Drivers read at LOCAL_ONE by default, so each replica must have what the cluster has.
void Checkers::check_replicas(Side shadow, const Partition& partition) {
    if (!world_.features.has(Feature::replicas) || world_.application.has_stale_replica ||
        !world_.disturbances.was_calm_since(elapsed()))
        return;
    auto& site = world_.site(shadow);
    for (const auto node : site.members()) {
        const auto stored = site.cluster().request(node, partition.select(), cql::Consistency::one).value();
        const auto wrong = partition.mismatch(partition.select(), stored, elapsed());
        if (!wrong) continue;
        const auto text = fmt::format("the {} is in_step, but at ONE on node {} {} gives {}", to_string(shadow),
                                      node + 1, partition.select(), *wrong);
        return world_.history.violate({"false_in_step", text, partition.name()});
    }
}

/// The model has no exact times, so the clusters are compared with each other.
void Checkers::check_times(const Partition& partition) {
    // Each cluster counts a TTL from the moment at which it accepts the write.
    constexpr int kTtlTolerance = 6;
    const auto columns = partition.table().columns;
    if (columns == Columns::none || columns == Columns::counters || partition.has_unknown_write()) return;
    // A server dates a conditional write. A repair, the resync after a refused write and a copy after a cleanup use
    // later timestamps.
    const bool has_own_timestamps = world_.application.with_conditions.contains(&partition) ||
                                    world_.application.with_refused_writes.contains(&partition) ||
                                    world_.ever_differed.contains(&partition);
    const auto on_target = times_on(world_.site(Side::target), partition);
    for (const auto& [row, times] : times_on(world_.site(Side::source), partition)) {
        const auto found = on_target.find(row);
        if (found == on_target.end()) continue;
        world_.history.count("times of cells judged");
        const auto [ttl, timestamp] = found->second;
        const bool has_same_life = (ttl == 0) == (times.first == 0) && std::abs(ttl - times.first) <= kTtlTolerance;
        // A frozen proxy sends a write to one cluster late. A follow-up corrects its TTL, one microsecond later.
        const bool may_be_late = world_.thawed_at && ttl != 0 && times.first != 0;
        if (may_be_late && elapsed() < *world_.thawed_at + 2 * kLateWrites) continue;
        // A failover dates an overwrite of lists one microsecond later, to remove the elements of a first attempt.
        const bool may_be_promoted =
            columns == Columns::collections && world_.features.has(Feature::automatic_failover);
        const int raise = may_be_late || may_be_promoted ? 1 : 0;
        // A copy dates a cleaned tenant's older cells after the cleanup, also in a table that was created since.
        const bool is_raised = times.second < std::min(timestamp, world_.cleaned_until) &&
                               has_cleaned_owner(world_, world_.view, partition);
        if (has_same_life && (has_own_timestamps || is_raised || std::abs(timestamp - times.second) <= raise)) continue;
        const auto text = fmt::format("row {} has TTL {} and timestamp {} on the source, but {} and {} on the target",
                                      row, times.first, times.second, ttl, timestamp);
        world_.history.violate({"false_in_step", text, partition.name()});
    }
}

void Checkers::check_cold_table(const MigrationView& migration) {
    const auto& tables = world_.application.tables;
    const auto rows_on = [&](Side side, const std::string& tenant) {
        const auto rows = world_.site(side).cluster().read(fmt::format(
            "SELECT * FROM shop.{} WHERE tenant_id = {} ALLOW FILTERING", kColdTable, tables.literal_of(tenant)));
        return rows ? rows.value().rows : std::vector<ResultRow>();
    };
    if (!is_healthy(world_)) return;  // The primary may just have lost its files.
    for (const auto& tenant : tables.tenants()) {
        if (world_.view.owner_of("shop", kColdTable, tenant) != &migration) continue;
        const auto on_source = rows_on(Side::source, tenant);
        const auto on_target = rows_on(Side::target, tenant);
        if (on_source == on_target) continue;
        world_.history.violate(
            {"false_in_step", fmt::format("shop.{} has {} rows of {} on the source, and {} others on "
                                          "the target",
                                          kColdTable, on_source.size(), tenant, on_target.size())});
    }
}

}  // namespace penumbra::sim::rounds
