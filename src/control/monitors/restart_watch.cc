#include "control/monitors/restart_watch.h"

#include <algorithm>
#include <functional>

#include <fmt/format.h>

#include "control/monitors/replica_doubts.h"
#include "sync/evidence/written_rows.h"
#include "sync/rows/schema_check.h"
#include "sync/rows/view_shape.h"

namespace penumbra::control {

namespace {

constexpr Nanos kCheckInterval = Seconds(2);
constexpr Nanos kFastestRestart = Seconds(6);

bool is_local_node(const cluster::Topology& topology, const std::string& host) {
    return std::ranges::any_of(topology.nodes, [&](const cluster::Node& node) {
        return node.datacenter == topology.local_datacenter && to_string(node.host_id) == host;
    });
}

}  // namespace

const std::map<std::string, sync::TokenSet>* RestartWatch::unanswered(routing::Side side) const {
    const auto& watched = sides_[static_cast<std::size_t>(side)];
    const bool is_fresh = watched.has_answered && Shard::here().now() < watched.checked_at + kFastestRestart;
    return is_fresh && watched.cluster->is_up() ? &watched.unanswered : nullptr;
}

bool RestartWatch::is_checked(routing::Side side) const {
    const auto* ranges = unanswered(side);
    return ranges != nullptr && ranges->empty();
}

Deadline RestartWatch::expiry() const {
    Deadline first;
    for (const auto side : routing::kSides) {
        if (is_checked(side))
            first = first.or_sooner({sides_[static_cast<std::size_t>(side)].checked_at + kFastestRestart});
    }
    return first;
}

Task<void> RestartWatch::check(routing::Side side, Nanos timeout) {
    auto& watched = of(side);
    const auto asked_at = Shard::here().now();
    NodeStarts answer;
    if (watched.cluster->is_up()) answer = co_await watched.cluster->node_starts(Deadline{asked_at + timeout});
    // Answers may overtake each other.
    if (asked_at < watched.checked_at) co_return;
    const bool was_watched = unanswered(side) != nullptr;
    const bool was_checked = is_checked(side);
    watched.checked_at = asked_at;
    if (std::ranges::any_of(answer.nodes, [](const auto& node) { return node.second.has_value(); })) {
        judge(side, answer, asked_at, was_watched);
    } else {
        watched.has_answered = false;
        retain(side, false);
    }
    if (was_checked != is_checked(side)) checked_.notify();
}

RestartWatch::Troubles RestartWatch::find_troubles(routing::Side side, const NodeStarts& answer, bool was_watched) {
    auto& watched = of(side);
    auto& hosts = book_.service.hosts[static_cast<std::size_t>(side)];
    auto& known = book_.service.node_starts[static_cast<std::size_t>(side)];
    const auto is_listed = [&answer](const std::string& host) { return answer.nodes.contains(host); };
    // A cluster that replaces this one is no restart. A host that is missing for a while keeps its number.
    if (std::ranges::none_of(hosts, is_listed)) hosts.clear();
    const bool has_lost_host = !std::ranges::all_of(hosts, is_listed);
    // A host that has gone unseen may have died with its writes, and its ranges are not known any more.
    const bool suspects_all = has_lost_host && !was_watched;
    std::erase_if(watched.leaving, [&](const std::string& host) { return !is_listed(host) || answer.nodes.at(host); });
    watched.leaving.insert(answer.leaving.begin(), answer.leaving.end());
    if (known.size() > 2 * answer.nodes.size())
        std::erase_if(known, [&](const auto& node) { return !is_listed(node.first); });

    const auto now = Shard::here().now();
    Troubles troubles;
    for (const auto& [host, start] : answer.nodes) {
        const auto last = known.find(host);
        const bool is_member = !watched.leaving.contains(host);
        const bool has_joined = is_member && !hosts.empty() && !hosts.contains(host);
        if (suspects_all || (has_joined && has_lost_host) || (start && last != known.end() && *start > last->second)) {
            troubles[host] = NodeTrouble::restarted;
        } else if (!start && is_member && (last != known.end() || is_local_node(*answer.topology, host))) {
            troubles[host] = NodeTrouble::silent;
        } else if (has_joined) {
            troubles[host] = NodeTrouble::returned;
        }
        if (start) known[host] = std::max(known[host], *start);
        if (troubles.contains(host)) watched.troubled_at[host] = now;
    }
    // For this long the other replicas may not have synced what a node has missed.
    std::erase_if(watched.troubled_at,
                  [now](const auto& node) { return now - node.second > Seconds(sync::RecentWrites::kWindow); });
    for (const auto& [host, at] : watched.troubled_at) troubles.try_emplace(host, NodeTrouble::returned);
    hosts.clear();
    for (const auto& [host, start] : answer.nodes) {
        if (!watched.leaving.contains(host)) hosts.insert(host);
    }
    return troubles;
}

void RestartWatch::judge(routing::Side side, const NodeStarts& answer, SteadyTime asked_at, bool was_watched) {
    auto& watched = of(side);
    auto& awaited = watched.awaited;
    const auto is_listed = [&answer](const std::string& host) { return answer.nodes.contains(host); };
    if (std::ranges::none_of(book_.service.hosts[static_cast<std::size_t>(side)], is_listed)) {
        awaited = {};
        book_.service.undurable[static_cast<std::size_t>(side)].clear();
    }
    const auto troubles = find_troubles(side, answer, was_watched);
    const auto has_trouble = [&troubles](const std::string& host, NodeTrouble trouble) {
        return troubles.contains(host) && troubles.at(host) == trouble;
    };
    const auto exposure = troubles.empty()
                              ? Exposure()
                              : exposure_of(*answer.topology, watched.cluster->schema().get(), keyspaces(), troubles);
    awaited.add(exposure);
    // A node that leaves while it is silent takes its writes with it.
    const bool has_lost_writes = std::ranges::any_of(awaited.hosts, [&](const std::string& host) {
        return has_trouble(host, NodeTrouble::restarted) || !is_listed(host);
    });
    if (!exposure.hosts.empty()) {
        retain(side, has_lost_writes);
    } else if (recent_ != nullptr && awaited.hosts.empty() && book_.is_service_stored()) {
        // Until a restart is stored, the next process would find it again.
        recent_->mark_synced(side, asked_at);
        note_synced(side, asked_at);
    } else if (recent_ != nullptr) {
        recent_->mark_running(side, asked_at);
    }
    if (has_lost_writes) {
        doubt(side, awaited, answer.nodes.size());
        doubt_views(side, awaited);
    }
    see_undurable(side, answer, troubles);
    std::erase_if(awaited.hosts, [&](const std::string& host) { return !has_trouble(host, NodeTrouble::silent); });
    if (awaited.hosts.empty()) awaited = {};
    watched.has_answered = true;
    watched.unanswered = exposure.unanswered;
}

void RestartWatch::see_undurable(routing::Side side, const NodeStarts& answer, const Troubles& troubles) {
    const auto schema = of(side).cluster->schema();
    if (!schema) return;
    auto& undurable = book_.service.undurable[static_cast<std::size_t>(side)];
    std::set<std::string> lost;
    // A node stays listed after the setting has changed, because no read shows when it has flushed its older writes.
    std::erase_if(undurable, [&](auto& keyspace) {
        const auto has_ended = [&](const auto& node) {
            const auto found = answer.nodes.find(node.first);
            return found == answer.nodes.end() || found->second > node.second;
        };
        if (std::erase_if(keyspace.second, has_ended) > 0) lost.insert(keyspace.first);
        return keyspace.second.empty() || (!keyspace.first.empty() && !schema->has_keyspace(keyspace.first));
    });
    const auto add = [&](const std::string& keyspace, const std::string& host) {
        if (const auto start = answer.nodes.at(host)) undurable[keyspace][host] = *start;
        if (troubles.contains(host) && troubles.at(host) == NodeTrouble::restarted) lost.insert(keyspace);
    };
    for (const auto& host : answer.sync_late) add({}, host);
    for (const auto& [keyspace, replication] : schema->keyspaces()) {
        if (routing::is_system_keyspace(keyspace) || !schema->keyspace_options(keyspace).contains("durable_writes"))
            continue;
        for (const auto& [host, start] : answer.nodes) add(keyspace, host);
    }
    if (lost.empty()) return;

    const bool is_any = lost.contains({});
    const auto why = fmt::format(
        "a node of the {} restarted or left, and may have lost writes of any age: {}", routing::to_string(side),
        is_any ? "its commitlog_sync_period is long" : fmt::format("{} had no durable writes", fmt::join(lost, ", ")));
    const auto ranges = whole_keyspaces(is_any ? keyspaces() : lost);
    std::size_t affected = 0;
    for (const auto& [id, migration] : book_.all()) {
        if (routing::is_shadowed(migration.phase))
            affected += doubt_lost_replicas(book_, migration, side, *schema, ranges, why) ? 1 : 0;
    }
    if (affected > 0) log_.warn(why + "; those tables will be verified", {kv("migrations", affected)});
}

void RestartWatch::retain(routing::Side side, bool is_urgent) {
    const auto now = Shard::here().now();
    if (recent_ == nullptr || (!is_urgent && now < of(side).retained_at + kCheckInterval)) return;
    of(side).retained_at = now;
    recent_->retain(side);
}

void RestartWatch::note_synced(routing::Side side, SteadyTime running_at) {
    const auto& clock = Shard::here().clock();
    const auto age = clock.now() - running_at + Seconds(sync::RecentWrites::kWindow);
    const auto until = clock.wall_micros() - std::chrono::ceil<Micros>(age).count();
    auto& stored = book_.service.synced_until[static_cast<std::size_t>(side)];
    const auto is_passed = [&](const auto& one) {
        const auto since = one.second.shadow_since;
        return since && stored <= *since && *since < until;
    };
    const bool was_clock_ahead = stored > clock.wall_micros();
    if (was_clock_ahead || std::ranges::any_of(book_.all(), is_passed)) stored = until;
}

void RestartWatch::doubt(routing::Side side, const Exposure& exposure, std::size_t nodes) {
    const sync::UnsyncedWrites nothing;
    const auto& unsynced = recent_ != nullptr ? recent_->retained(side) : nothing;
    const auto whole_tables = unsynced.is_complete ? sync::TableKeys()
                              : recent_ != nullptr ? recent_->tables().all().unsynced
                                                   : sync::TableKeys{sync::kAnyTable};
    std::vector<sync::RecordedWrite> last, earlier;
    for (const auto& write : unsynced.writes) (unsynced.is_witness(write) ? earlier : last).push_back(write);
    // Older files lack the newest witnesses. A partition may be wide, so each node gets only a few.
    constexpr std::size_t kWitnessesOfNode = 16;
    std::ranges::stable_sort(earlier, std::greater(), &sync::RecordedWrite::at);
    std::map<std::uint32_t, std::size_t> taken;
    std::vector<sync::RecordedWrite> newest;
    for (const auto& write : earlier) {
        if (++taken[write.scope] <= kWitnessesOfNode * nodes) newest.push_back(write);
    }
    const auto names = tables();
    const sync::WrittenRows written(names, last, whole_tables);
    const sync::WrittenRows witnesses(names, newest);

    std::size_t affected = 0;
    for (const auto& [id, migration] : book_.all()) {
        const auto is_reached = [&scope = migration.scope](const auto& range) {
            return scope.reaches_keyspace(range.first);
        };
        if (!routing::is_shadowed(migration.phase) || std::ranges::none_of(exposure.ranges, is_reached)) continue;
        event::ClusterRestarted restart{side, exposure.within(written.of(id, migration.scope))};
        restart.synced_until = book_.service.synced_until[static_cast<std::size_t>(side)];
        restart.witnesses = exposure.within(witnesses.of(id, migration.scope)) - restart.rows;
        // A difference that has another explanation says nothing about older files.
        if (const auto doubted = migration.sync.doubts.rows(); !doubted.is_all() && !restart.witnesses.empty()) {
            restart.witnesses = restart.witnesses - doubted;
            // Nothing then rules older files out, so the repair of the shadow's own loss must not trust this primary.
            if (restart.witnesses.empty() && side == routing::primary_of(migration.phase))
                restart.rows = restart.rows | exposure.within(migration.sync.doubts.rows({Doubt::Cause::shadow_lost}));
        }
        if (restart.rows.empty() && restart.witnesses.empty()) continue;
        book_.note(id, restart);
        ++affected;
    }
    if (affected == 0) return;
    log_.warn("a cluster has restarted and may have lost writes; its last writes will be verified",
              {kv("cluster", side), kv("migrations", affected), kv("partitions", last.size()),
               kv("whole_tables", whole_tables.size())});
}

void RestartWatch::doubt_views(routing::Side side, const Exposure& exposure) {
    const auto schema = of(side).cluster->schema();
    if (!schema) return;
    auto views = sync::views_in_scope(*schema, {}, {});
    // The doubt about its table covers a view whose rows are on the same nodes.
    std::erase_if(views, [&](const cql::Table* view) {
        return sync::shares_tokens(*view, *schema->table(view->keyspace, view->base));
    });
    const auto why = fmt::format("the {} restarted, so its views may lack rows", routing::to_string(side));
    for (const auto& [id, migration] : book_.all()) {
        if (!routing::is_shadowed(migration.phase) || routing::primary_of(migration.phase) == side) continue;
        sync::Extent rows;
        for (const auto* view : views) {
            if (migration.scope.names(view->keyspace, view->base))
                rows = rows | exposure.within(sync::Extent::of_table({view->keyspace, view->name}));
        }
        if (!rows.empty()) book_.note(id, event::DifferencesSeen{why, std::move(rows)});
    }
}

std::set<TableName> RestartWatch::tables() const {
    return known_tables(book_.tables(), {sides_[0].cluster->schema(), sides_[1].cluster->schema()});
}

std::set<std::string> RestartWatch::keyspaces() const {
    std::set<std::string> names;
    for (const auto& table : tables()) {
        const auto covers = [&table](const auto& one) {
            return routing::is_shadowed(one.second.phase) && one.second.scope.names(table.first, table.second);
        };
        if (!names.contains(table.first) && std::ranges::any_of(book_.all(), covers)) names.insert(table.first);
    }
    return names;
}

Task<Deadline> RestartWatch::poll() {
    Deadline next{Shard::here().now() + kCheckInterval};
    const bool is_needed =
        std::ranges::any_of(book_.all(), [](const auto& one) { return routing::is_shadowed(one.second.phase); });
    for (const auto side : routing::kSides) {
        auto& watched = of(side);
        watched.has_answered &= watched.cluster->is_up();
        if (!is_needed) {
            // No shadow has a proof to lose.
            if (recent_ != nullptr) recent_->mark_synced(side, Shard::here().now());
            continue;
        }
        if (!is_checked(side) || Shard::here().now() >= watched.checked_at + kCheckInterval)
            co_await check(side, Seconds(1));
        const bool awaits_nodes = watched.cluster->is_up() && !is_checked(side);
        next = next.or_sooner({awaits_nodes ? Shard::here().now() : watched.checked_at + kCheckInterval});
    }
    co_return next;
}

}  // namespace penumbra::control
