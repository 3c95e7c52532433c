#include "sim/round/checkers.h"

#include <algorithm>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "cql/types/value.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"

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

/// Penumbra refuses old timestamps in all rows of a migration if a cleanup has covered some of them.
bool is_refused_after_cleanup(const World& world, const Violation& violation, const Partition& partition) {
    const auto says = [&](std::string_view phrase) { return violation.text.find(phrase) != std::string::npos; };
    const auto* const owner = world.owner_of(partition);
    return owner && says("USING TIMESTAMP") && says("a cleanup deleted rows of this migration") &&
           std::ranges::any_of(world.application.cleaned,
                               [&](const Partition* cleaned) { return world.owner_of(*cleaned) == owner; });
}

}  // namespace

Checkers::Checkers(World& world) : world_(world) {
    for (const auto side : routing::kSides)
        world.site(side).cluster().observe(
            {is_background, [this, side](const Change& change) { observe(side, change); }});
}

void Checkers::observe(Side side, const Change& change) {
    if (change.kind != Change::Kind::write || change.before.rows == change.after.rows) return;
    world_.history.count("background writes judged");
    const auto* const partition = partition_of(world_.application.tables, change);
    if (!partition) return;
    world_.history.note(fmt::format("Penumbra writes to the {}: {}", to_string(side), change.statement),
                        partition->name());
    if (world_.is_restoring || partition->mismatch(partition->select(), change.before, elapsed())) return;
    if (const auto wrong = partition->mismatch(partition->select(), change.after, elapsed()))
        damages_.push_back({partition, side, fmt::format("{} left {}", change.statement, *wrong)});
}

void Checkers::check() {
    check_processes();
    // Without a view, the excuses of a failover are not known yet.
    if (!world_.refresh()) return;
    excuse_dated_writes();
    check_authorities();
    check_answers();
    check_shadows();
    check_only_copies();
    previous_view_ = world_.view;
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
    const auto since = std::exchange(supervised_at_, elapsed());
    for (const auto& exit : world_.deployment.supervise()) {
        world_.history.note(exit);
        // Penumbra refuses to start with a rebuilt source unless a migration can do without it.
        if (world_.disturbances.was_calm_since(since) && !world_.is_cluster_rebuilt)
            world_.history.violate({"needless_exit", exit});
        world_.disturbances.mark();
    }
}

/// No CQL read shows a tombstone or the timestamp of a row marker, so no copy can carry them.
void Checkers::excuse_dated_writes() {
    auto& application = world_.application;
    for (const auto* partition : application.tables.partitions()) {
        if (world_.authority_of(*partition) == Side::target) moved_.insert(partition);
    }
    for (auto* partition : std::exchange(application.backdated, {})) {
        if (moved_.contains(partition)) world_.excuse(*partition, "a write from before the copy came after the switch");
    }
    for (auto* partition : application.with_future_tombstones)
        world_.excuse(*partition, "it may have a tombstone or a row marker from the future");
}

void Checkers::check_answers() {
    for (auto& [violation, partitions] : std::exchange(world_.application.suspicions, {})) {
        const auto is_explained = [this, kind = violation.kind](const Partition* partition) {
            const auto& table = partition->table();
            const auto& catalog = world_.site(world_.authority_of(*partition)).cluster().catalog();
            return kind == "needless_error" && world_.has_lost_disk && !catalog.table(table.keyspace, table.name);
        };
        const auto lacks_a_table = [this, &named = partitions](routing::Side side) {
            return std::ranges::any_of(named, [&](const Partition* one) {
                return !world_.site(side).cluster().catalog().table(one->table().keyspace, one->table().name);
            });
        };
        if (violation.text.find("neither cluster can prepare") != std::string::npos &&
            std::ranges::all_of(routing::kSides, lacks_a_table))
            continue;
        if (is_refused_after_cleanup(world_, violation, *partitions.front())) continue;
        if (std::ranges::none_of(partitions, &Partition::is_excused) && std::ranges::none_of(partitions, is_explained))
            world_.history.violate(std::move(violation));
    }
}

/// A cluster was the authority throughout if no phase has changed since the previous view.
void Checkers::check_authorities() {
    for (const auto& [partition, side, text] : std::exchange(damages_, {})) {
        if (partition->is_excused || !partition->table().is_in_use || world_.authority_of(*partition) != side) continue;
        const auto* const owner = world_.owner_of(*partition);
        const auto* const before = owner ? previous_view_.find(owner->name) : nullptr;
        if (owner && (!before || before->epoch != owner->epoch)) continue;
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
        for (const auto* partition : world_.partitions_of(migration.name)) {
            // A repair removes an unacknowledged write from the shadow cell by cell.
            if (partition->is_excused || (migration.has_job && partition->has_unknown_write())) continue;
            const auto stored = world_.site(shadow).cluster().read(partition->select());
            const auto wrong = stored ? partition->mismatch(partition->select(), stored.value(), elapsed())
                                      : "the error " + stored.error().what;
            if (!wrong) continue;
            const auto text = fmt::format("{} is in_step, but on the {} {} gives {}", migration.name, to_string(shadow),
                                          partition->select(), *wrong);
            world_.history.violate({"false_in_step", text, partition->name()});
        }
    }
}

void Checkers::check_only_copies() {
    for (auto& [partition, rows] : world_.only_copies) {
        if (!partition->table().is_in_use) continue;
        auto lost = rows;
        for (const auto side : routing::kSides) {
            for (const auto row : world_.rows_on(side, *partition)) lost.erase(row);
        }
        if (lost.empty()) continue;
        for (const auto row : lost) rows.erase(row);
        // A fleet keeps the undo log on the proxy that made the repair.
        const auto* const owner = world_.owner_of(*partition);
        const auto saved =
            owner ? world_.deployment.get(fmt::format("/v1/migrations/{}/undo", owner->name)) : std::nullopt;
        if (world_.deployment.is_fleet() ||
            (saved && serialize(*saved).find(partition->table().full_name()) != std::string::npos))
            continue;
        const auto text = fmt::format("the acknowledged rows {} of {} are on neither cluster, and not in the undo log",
                                      fmt::join(lost, ", "), partition->name());
        world_.history.violate({"only_copy_lost", text, partition->name()});
    }
}

}  // namespace penumbra::sim::rounds
