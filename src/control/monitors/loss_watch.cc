#include "control/monitors/loss_watch.h"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "base/inject.h"
#include "sync/io/read_repair.h"
#include "sync/io/truncation.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

using routing::Side;

namespace {

std::string_view name_of(sync::Finding::Finder finder) {
    switch (finder) {
        case sync::Finding::Finder::sample:
            return "a sample";
        case sync::Finding::Finder::continuous_verify:
            return "the continuous verify";
        case sync::Finding::Finder::write_audit:
            return "the comparison of a write";
        case sync::Finding::Finder::shadow_read:
            return "a shadow read";
    }
    return {};
}

constexpr Nanos kExplainsFor = Seconds(3600);

/// A cancel leaves its rows on the target.
bool was_cancelled(const Migration& migration) {
    return migration.phase == routing::Phase::source_only && migration.last_switch;
}

}  // namespace

void LossWatch::poll() {
    if (!watches_since_) watches_since_ = Shard::here().clock().wall_micros();
    for (const auto side : routing::kSides) {
        if (!of(side).cluster->is_up()) continue;
        see_replication(side);
        see_ring(side);
    }
}

void LossWatch::see_ring(Side side) {
    auto& watched = of(side);
    auto hosts = watched.cluster->status().hosts;
    if (hosts.empty()) return;
    const auto& clock = Shard::here().clock();
    auto& ring = book_.service.rings[static_cast<std::size_t>(side)];
    if (!std::exchange(watched.was_seen, true)) {
        // The wall clock may have gone back since.
        const Nanos age = Micros(std::max<WallMicros>(clock.wall_micros() - ring.changed_at, 0));
        if (ring.changed_at != 0 && age < kExplainsFor) watched.ring_is_new_until = clock.now() + (kExplainsFor - age);
    }
    if (hosts == ring.hosts) return;
    const auto before = std::exchange(ring.hosts, std::move(hosts));
    if (before.empty()) return;
    healed_.clear();
    ring.changed_at = clock.wall_micros();
    watched.ring_is_new_until = clock.now() + kExplainsFor;
    for (const auto& [id, migration] : book_.all()) {
        if ((!migration.sync.doubts.empty() || was_cancelled(migration)) &&
            routing::primary_of(migration.phase) != side)
            book_.note(id, event::ShadowRingChanged{});
    }
    // A cluster that replaces this one has its own rules.
    if (std::ranges::find_first_of(before, ring.hosts) == before.end()) return;
    const auto name = routing::to_string(side);
    for (const auto& [id, migration] : book_.all()) {
        if (routing::is_shadowed(migration.phase) && routing::primary_of(migration.phase) != side &&
            !migration.sync.is_partial)
            doubt_views(migration, fmt::format("nodes have joined or left the {}, so its views may lack rows", name));
    }
    doubt_primary(side, see_joins(side, before), fmt::format("new nodes of the {} may lack its rows", name));
}

KeyspaceRanges LossWatch::see_joins(Side side, const std::vector<std::string>& before) {
    auto& watched = of(side);
    const auto topology = watched.cluster->status().topology;
    if (!topology || !watched.schema) return {};
    const auto now = Shard::here().now();
    std::erase_if(watched.joined_at, [now](const auto& node) { return now - node.second > kExplainsFor; });
    std::map<std::string, NodeTrouble> troubles;
    for (const auto& [host, at] : watched.joined_at) troubles[host] = NodeTrouble::returned;
    for (const auto& node : topology->nodes) {
        const auto host = to_string(node.host_id);
        if (node.datacenter != topology->local_datacenter || std::ranges::binary_search(before, host)) continue;
        troubles[host] = NodeTrouble::restarted;
        watched.joined_at[host] = now;
    }
    std::set<std::string> keyspaces;
    for (const auto& [keyspace, counts] : book_.service.replicas[static_cast<std::size_t>(side)])
        keyspaces.insert(keyspace);
    return exposure_of(*topology, watched.schema.get(), keyspaces, troubles).ranges;
}

void LossWatch::doubt_primary(Side side, const KeyspaceRanges& ranges, const std::string& why) {
    const auto& schema = of(side).schema;
    if (ranges.empty() || !schema) return;
    std::size_t affected = 0;
    for (const auto& [id, migration] : book_.all()) {
        if (routing::is_shadowed(migration.phase) && routing::primary_of(migration.phase) == side)
            affected += doubt_lost_replicas(book_, migration, side, *schema, ranges, why) ? 1 : 0;
    }
    if (affected > 0) log_.warn(why + "; no repair reads them before a verify at ALL", {kv("migrations", affected)});
}

/// No sample reads a view, and its rows may be on other nodes than those of its table.
void LossWatch::doubt_views(const Migration& migration, const std::string& why) {
    const auto schema = of(routing::other(routing::primary_of(migration.phase))).cluster->schema();
    if (!schema) return;
    KeyspaceRanges ranges;
    for (const auto& [keyspace, replication] : schema->keyspaces()) {
        if (!schema->uses_tablets(keyspace)) ranges[keyspace].add({});
    }
    const auto rows = replica_rows(sync::views_in_scope(*schema, migration.scope, tenant_column_), ranges);
    doubt_replicas(migration.id, why, rows.repaired_on_read, false);
    doubt_replicas(migration.id, why, rows.unrepaired, true);
}

void LossWatch::see_replication(Side side) {
    const auto schema = of(side).cluster->schema();
    if (!schema || schema == std::exchange(of(side).schema, schema)) return;
    const auto before = std::exchange(book_.service.replicas[static_cast<std::size_t>(side)], {});
    auto& now = book_.service.replicas[static_cast<std::size_t>(side)];
    std::set<std::string> raised;
    for (const auto& [keyspace, replication] : schema->keyspaces()) {
        // ScyllaDB fills the new replica of a tablet before it serves.
        if (routing::is_system_keyspace(keyspace) || schema->uses_tablets(keyspace)) continue;
        now[keyspace] = replica_counts(replication);
        if (before.contains(keyspace) && has_more_replicas(before.at(keyspace), now[keyspace])) raised.insert(keyspace);
    }
    if (raised.empty() || INJECT("control.ignore_new_replicas")) return;
    const auto why = fmt::format("the {} has new replicas of {}", routing::to_string(side), fmt::join(raised, ", "));
    doubt_primary(side, whole_keyspaces(raised), why);
    std::size_t affected = 0;
    for (const auto& [id, migration] : book_.all()) {
        if (!(routing::is_shadowed(migration.phase) || was_cancelled(migration)) ||
            routing::primary_of(migration.phase) == side)
            continue;
        affected += doubt_keyspaces(migration, raised, why) ? 1 : 0;
    }
    if (affected > 0) log_.warn(why + "; a verify at ALL gives them their rows", {kv("migrations", affected)});
}

void LossWatch::see_truncation(const sync::Finding& finding) {
    const auto why = fmt::format("{}.{} was truncated on the {} alone", finding.table.first, finding.table.second,
                                 routing::to_string(routing::other(finding.primary)));
    // A primary that has returned from older files has forgotten a client's TRUNCATE.
    const bool may_be_clients = changes_.was_emptied_since(finding.table.first, finding.table.second,
                                                           *finding.truncated_at - sync::kOneTruncate * 1000);
    std::size_t affected = 0;
    for (const auto id : finding.scopes) {
        const auto* migration = book_.find(id);
        if (!migration || !routing::is_shadowed(migration->phase) ||
            routing::primary_of(migration->phase) != finding.primary ||
            (migration->sync.is_primary_suspect() && may_be_clients))
            continue;
        const auto& record = migration->sync;
        auto& doubted_at = truncations_[{id, finding.table}];
        // A verify of other rows renews the proof too. Its time therefore counts only for what an earlier process saw.
        // A verify of a suspect primary blames it for every difference.
        const bool is_verified = record.full_verify && !record.is_primary_suspect();
        const auto known_until =
            std::max({doubted_at, migration->shadow_since.value_or(0), record.switched_at.value_or(0),
                      is_verified ? record.full_verify->started_at : WallMicros{0},
                      std::min(record.proven_at.value_or(0), *watches_since_)});
        if (*finding.truncated_at <= known_until) continue;
        // Each node has recorded its own time.
        doubted_at = std::max(*finding.truncated_at, finding.read_at);
        ++affected;
        // A write that was under way may remain on a single replica, and no hint completes it.
        doubt_replicas(id, why, sync::Extent::of_table(finding.table), false);
    }
    if (affected > 0) log_.warn(why + "; Penumbra compares the table", {kv("migrations", affected)});
}

bool LossWatch::doubt_keyspaces(const Migration& migration, const std::set<std::string>& keyspaces,
                                const std::string& why) {
    const auto shadow = routing::other(routing::primary_of(migration.phase));
    const auto schema = of(shadow).cluster->schema();
    if (!schema) return false;
    auto tables = sync::tables_in_scope(*schema, migration.scope, tenant_column_);
    std::ranges::copy(sync::views_in_scope(*schema, migration.scope, tenant_column_), std::back_inserter(tables));
    const auto rows = replica_rows(tables, whole_keyspaces(keyspaces));
    doubt_replicas(migration.id, why, rows.unrepaired, true);
    doubt_replicas(migration.id, why, rows.repaired_on_read, false);
    return !rows.empty();
}

bool LossWatch::has_new_ring(Side side) const {
    return Shard::here().now() < sides_[static_cast<std::size_t>(side)].ring_is_new_until.load();
}

void LossWatch::doubt_replicas(routing::ScopeId id, std::string why, sync::Extent rows, bool needs_operator) {
    if (rows.empty()) return;
    if (needs_operator) why += kRepairByNodetool;
    book_.note(id, event::ReplicasLackRows{std::move(why), std::move(rows), needs_operator});
}

void LossWatch::note(const sync::Finding& finding) {
    // A gap that outlasts a verify is found again within this time.
    constexpr WallMicros kAfterVerify = Micros(Seconds(300)).count();
    poll();
    if (finding.truncated_at) return see_truncation(finding);
    const auto shadow = routing::other(finding.primary);
    if (finding.may_be_hinted && !has_new_ring(shadow)) return;
    const auto table = finding.table.first + "." + finding.table.second;
    const sync::Extent rows(sync::Extent::Tables{{finding.table, finding.tokens}});
    const bool is_whole_table = finding.tokens == sync::TokenSet(sync::TokenRange());
    const bool is_explained = finding.shadow_only_lacks && has_new_ring(shadow) && !has_new_ring(finding.primary);
    // A node may have joined the primary without its rows.
    const bool is_primary_to_blame = finding.finder == sync::Finding::Finder::sample && is_whole_table &&
                                     !finding.shadow_only_lacks && has_new_ring(finding.primary) &&
                                     !has_new_ring(shadow);
    // A node that has joined without one table lacks the others too. A sample misses that where its rows are newer.
    // No hint brings a row to a node that has joined after its write.
    const bool is_unstreamed = is_whole_table && finding.replicas_lack_rows && has_new_ring(shadow);
    const auto why = finding.quorums_differ
                         ? fmt::format("{} found differences in {}{}", name_of(finding.finder), table,
                                       is_explained || is_primary_to_blame ? " after nodes joined or left" : "")
                         : fmt::format("replicas of the {} lack rows of {}", routing::to_string(shadow), table);
    // A primary that has restarted may have lost the rows itself, which leaves the shadow whole.
    if (!finding.shadow_only_lacks && !restarts_.is_checked(finding.primary)) {
        for (const auto id : finding.scopes) ++unjudged_[id];
        return;
    }
    const auto schema = of(shadow).cluster->schema();
    const auto* own_table = schema ? schema->table(finding.table.first, finding.table.second) : nullptr;
    const bool is_repaired_on_read = own_table == nullptr || sync::repairs_on_read(*own_table);
    std::vector<std::string_view> noted;
    for (const auto id : finding.scopes) {
        const auto* migration = book_.find(id);
        if (!migration || !routing::is_shadowed(migration->phase) ||
            routing::primary_of(migration->phase) != finding.primary || migration->sync.is_primary_suspect())
            continue;
        const auto proven_at = migration->sync.proven_at;
        noted.push_back(migration->name);
        if (is_primary_to_blame) {
            book_.note(id, event::ClusterRestarted{finding.primary, {}, rows, why});
            continue;
        }
        if (finding.quorums_differ && is_explained) book_.note(id, event::WritesLost{why, false, rows});
        if (finding.quorums_differ && !is_explained) book_.note(id, event::DifferencesSeen{why, rows});
        // New nodes may also lack rows that a quorum has.
        if (!finding.replicas_lack_rows && !is_explained) continue;
        const bool is_repeated = is_whole_table && finding.replicas_lack_rows &&
                                 !healed_.emplace(id, finding.table).second && proven_at &&
                                 *proven_at < finding.read_at && finding.read_at < *proven_at + kAfterVerify;
        // The first of the keyspace's findings puts the tables of the others in doubt.
        const bool is_known = std::ranges::any_of(migration->sync.doubts, [&rows](const Doubt& one) {
            return one.is_of_replicas && !one.precedes_verify && (rows - one.rows).empty();
        });
        doubt_replicas(id, why, rows, is_repeated || (finding.replicas_lack_rows && !is_repaired_on_read));
        if (is_unstreamed && !is_repeated && !is_known) doubt_keyspaces(*book_.find(id), {finding.table.first}, why);
    }
    if (!noted.empty())
        log_.limited(log_limit_, Shard::here().now())
            .warn(why + "; Penumbra compares those rows",
                  {kv("migration", noted.front()), kv("migrations", noted.size()), kv("rows", finding.rows)});
}

Task<Status> LossWatch::check(std::vector<routing::ScopeId> scopes, sync::SampleSize size, Nanos timeout) {
    poll();
    if (!sample_ || scopes.empty() || INJECT("control.switch_without_sample")) co_return ok();
    std::map<routing::ScopeId, std::uint64_t> before;
    for (const auto id : scopes) before[id] = unjudged_[id];
    auto sampled = co_await sample_(std::move(scopes), size, Deadline::in(Shard::here().clock(), timeout));
    for (const auto& [id, count] : before) {
        if (unjudged_[id] != count)
            co_return fail(Errc::unavailable, "rows differ, and the primary has not said yet whether it restarted");
    }
    co_return sampled;
}

}  // namespace penumbra::control
