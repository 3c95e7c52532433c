#include "control/model/data_gates.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "control/model/shadow_state.h"

namespace penumbra::control {

namespace {

/// How long a replica may be away without bringing deleted rows back, up to kShortGcGrace. The mode `repair` waits for
/// every replica.
Seconds safe_outage(const cql::Table& table) {
    if (table.tombstone_gc == "repair") return kShortGcGrace;
    return std::min(table.tombstone_life(), kShortGcGrace);
}

}  // namespace

std::vector<std::string> short_gc_grace(const Tables& source, const cql::Schema& target) {
    std::vector<std::string> found;
    for (const auto* table : source) {
        const auto* twin = target.table(table->keyspace, table->name);
        if (!twin || std::min(table->tombstone_life(), twin->tombstone_life()) >= kShortGcGrace) continue;
        found.push_back(fmt::format("{} (source: {}; target: {})", table->cql_name(), cql::tombstone_setting(*table),
                                    cql::tombstone_setting(*twin)));
    }
    return found;
}

GateResult tombstones_gate(const Tables& source, const cql::Schema& target) {
    const auto tables = short_gc_grace(source, target);
    if (tables.empty()) return {MoveGate::tombstones_kept, true, "tombstones are kept for at least an hour"};
    const bool target_purges_first = std::ranges::any_of(source, [&](const auto* table) {
        const auto* twin = target.table(table->keyspace, table->name);
        return twin && safe_outage(*twin) < safe_outage(*table);
    });
    return {MoveGate::tombstones_kept, !target_purges_first,
            fmt::format("tombstones may be purged within an hour in {}. {}", first_items(tables),
                        target_purges_first
                            ? "Make the target keep them as long as the source, or for an hour, with ALTER TABLE"
                            : "Pending writes older than that are resynced, which is slower and requires the primary")};
}

GateResult reads_gate(const Tables& tables, const sync::Observations::Seen& seen, UnmergeableReads choice,
                      WallMicros now) {
    std::vector<std::string> shapes;
    for (const auto* table : tables) {
        const sync::Observation first{sync::Observation::Kind::unmergeable_read, table->keyspace, table->name};
        for (const auto& [one, at] : std::ranges::subrange(seen.lower_bound(first), seen.end())) {
            if (one.kind != first.kind || one.keyspace != first.keyspace || one.table != first.table) break;
            if (Micros(now - at) >= kReadShapeRetention) continue;
            const auto shape = one.shape.empty() ? "reads whose text did not fit" : fmt::format("`{}`", one.shape);
            shapes.push_back(fmt::format("{} on {}.{}", shape, one.keyspace, one.table));
        }
    }
    if (shapes.empty()) return {MoveGate::reads_mergeable, true, "every read that was seen can still be served"};
    auto detail =
        fmt::format("these reads span tenants on both clusters and will {}: {}",
                    choice == UnmergeableReads::source ? "return stale rows" : "be refused", first_items(shapes));
    if (choice == UnmergeableReads::gate)
        detail += ". Set unmergeable-reads to `refuse` to accept the errors, or to `source` to accept stale rows";
    return {MoveGate::reads_mergeable, choice != UnmergeableReads::gate, detail};
}

GateResult future_cells_gate(const Tables& tables, const Tables& conditional, const Migration& migration,
                             routing::Side new_primary, const sync::Observations::Seen& seen, WallMicros now) {
    const auto latest_on = [&](routing::Side side, const cql::Table& table, routing::ScopeId scope) {
        const auto found = seen.find({sync::Observation::future_cells_on(side), table.keyspace, table.name, {}, scope});
        return found == seen.end() ? now : std::max(now, std::abs(found->second));  // see begin_recheck()
    };
    std::vector<std::string> closing, others;
    for (const auto* table : tables) {
        // Cells in the default scope may belong to any migration, so they close the gate and never open it.
        const auto own = latest_on(routing::other(new_primary), *table, migration.id);
        const auto latest = std::max(own, latest_on(routing::other(new_primary), *table, routing::kDefaultScope));
        // The source's ballots are past the cells that it had before the switch.
        if (latest <= (new_primary == routing::Side::source ? latest_on(new_primary, *table, migration.id) : now))
            continue;
        (std::ranges::count(conditional, table) > 0 ? closing : others)
            .push_back(fmt::format("{} (until {}{})", table->cql_name(), to_iso(latest),
                                   latest > own ? "; recorded for all migrations, so a verify does not clear it" : ""));
    }
    if (!closing.empty()) {
        return {
            MoveGate::clocks_agree, false,
            fmt::format("cells from the future are in {}, and applications send conditional writes there. On the {} "
                        "these would report [applied] and change nothing. Switch after that time, or delete those "
                        "cells USING TIMESTAMP of their WRITETIME and run `penumbra verify`",
                        first_items(closing), routing::to_string(new_primary)),
            Remedy::in_detail};
    }
    if (others.empty()) return {MoveGate::clocks_agree, true, {}};
    return {MoveGate::clocks_agree, true,
            fmt::format("cells from the future are in {}, where no conditional write was seen", first_items(others))};
}

std::vector<std::string> unexpected_clients(const ClientsOfClusters& clients,
                                            const std::vector<std::string>& expected) {
    std::vector<std::string> found;
    for (const auto side : routing::kSides) {
        const auto& cluster = clients[static_cast<std::size_t>(side)];
        if (!cluster.problem.empty() && !is_expected(hidden_clients_of(side), expected))
            found.push_back(fmt::format("unknown on the {0} ({1}; the pattern unknown@{0} vouches for them)",
                                        routing::to_string(side), cluster.problem));
        for (const auto& [client, count] : cluster.connections) {
            if (!is_expected(client, expected))
                found.push_back(fmt::format("{} on the {}", to_text(client), routing::to_string(side)));
        }
    }
    return found;
}

GateResult clients_gate(const SyncRecord& record) {
    std::vector<std::string> problems;
    for (const auto side : routing::kSides) {
        const auto& bypass = record.bypass_of(side);
        if (bypass.is_connected) problems.push_back(describe_bypass(bypass.clients, side));
    }
    if (problems.empty()) return {MoveGate::other_clients, true, "no unexpected client is connected to a cluster"};
    return {MoveGate::other_clients, false, first_items(problems)};
}

GateResult compared_gate(const Migration& migration, bool source_is_up) {
    constexpr auto kGate = MoveGate::source_compared;
    if (!source_is_up)
        return {kGate, false,
                "the source is down, so it cannot be compared. It may have rows that the target lacks. Start it, or "
                "abandon those rows with --force",
                Remedy::in_detail};
    if (migration.verify.state == VerifyState::running) return {kGate, false, "a verify is running", Remedy::await_job};
    if (migration.verify.state == VerifyState::differences)
        return {kGate, false, fmt::format("the clusters differ; `penumbra verify {}` lists the rows", migration.name)};
    if (!is_verified(migration)) return {kGate, true, "not checked, because the source is not verified"};
    return {kGate, true, "both clusters are compared before the change"};
}

GateResult compared_since_gate(const Migration& migration, std::optional<WallMicros> since) {
    if (!since || !is_verified(migration) || migration.sync.full_verify->started_at < *since)
        return {MoveGate::source_compared, false, "no verify has compared the clusters since this command was given",
                Remedy::in_detail};
    return {MoveGate::source_compared, true,
            "the source had no rows that the target lacks at " + to_iso(migration.sync.full_verify->finished_at)};
}

}  // namespace penumbra::control
