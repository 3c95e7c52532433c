#include "app/cluster_view.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "app/commands/cluster_survey.h"
#include "control/monitors/replica_doubts.h"
#include "cql/protocol/error_message.h"
#include "cql/protocol/requests.h"
#include "cql/types/scalars.h"

namespace penumbra::app {

namespace {

/// Every server has toUnixTimestamp(). It gives milliseconds.
constexpr const char* kSelectTime = "SELECT toUnixTimestamp(now()) AS now FROM system.local WHERE key='local'";

Result<control::WallMicros> time_told(Result<cql::Rows> answer) {
    TRY(const auto rows, std::move(answer));
    if (rows.empty()) return fail(Errc::malformed, "system.local is empty");
    TRY(const auto millis, rows[0].bigint("now"));
    return millis * 1000;
}

/// ScyllaDB's own version, which a node tells of itself alone; empty: it does not.
Task<std::string> scylla_version_of(cluster::Session* session, Endpoint node, Deadline by) {
    const auto rows =
        co_await cluster::read_on_node(session, node, "SELECT version FROM system.versions WHERE key='local'", by);
    if (!rows || rows.value().empty()) co_return std::string();
    auto version = rows.value()[0].text("version");
    co_return version ? std::move(version).value() : std::string();
}

struct NodeStart {
    std::int64_t generation = 0;  ///< Cassandra and ScyllaDB raise it at each start.
    bool is_leaving = false;
    std::optional<bool> syncs_late = std::nullopt;  ///< nothing if it was not read
};

/// Whether the node syncs its commit log too rarely for sync::RecentWrites. A node that hides its settings counts as
/// one with the defaults. Nothing if it did not answer.
Task<std::optional<bool>> has_long_sync_period(cluster::Session* session, Endpoint node, Deadline by) {
    // Cassandra 4.1 has renamed the setting.
    static constexpr std::array kNames{"commitlog_sync_period", "commitlog_sync_period_in_ms"};
    for (const auto* name : kNames) {
        auto select = fmt::format("SELECT value FROM {} WHERE name = '{}'",
                                  session->is_scylla() ? "system.config" : "system_views.settings", name);
        const auto rows = co_await cluster::read_on_node(session, node, std::move(select), by);
        if (!rows) {
            const bool is_hidden = cql::has_code(rows.error(), cql::ErrorCode::invalid) ||
                                   cql::has_code(rows.error(), cql::ErrorCode::unauthorized);
            co_return is_hidden ? std::optional(false) : std::nullopt;
        }
        if (!rows.value().empty()) co_return control::is_long_sync_period(text_of(rows.value()[0][0].bytes()));
    }
    co_return false;
}

/// The setting cannot change without a restart, so it is not read again at the start `known`.
Task<std::optional<NodeStart>> start_of(cluster::Session* session, Endpoint node, std::optional<std::int64_t> known,
                                        Deadline by) {
    const auto rows = co_await cluster::read_on_node(
        session, node, "SELECT gossip_generation, bootstrapped FROM system.local WHERE key='local'", by);
    if (!rows || rows.value().empty()) co_return std::nullopt;
    const auto generation = cql::decode_int(rows.value()[0]["gossip_generation"].bytes());
    // A decommission sets these after its streaming. The node goes on answering for the ring delay.
    const auto state = text_of(rows.value()[0]["bootstrapped"].bytes());
    NodeStart start{generation ? generation.value() : 0, state == "NEEDS_BOOTSTRAP" || state == "DECOMMISSIONED"};
    if (start.generation != known) start.syncs_late = co_await has_long_sync_period(session, node, by);
    co_return start;
}

}  // namespace

Task<control::NodeStarts> LiveClusterView::node_starts(Deadline by) {
    control::NodeStarts starts;
    const auto topology = cluster_.topology();
    if (!topology) co_return starts;
    starts.topology = topology;
    const auto down = cluster_.pool().nodes_down();
    std::vector<std::string> asked;
    std::vector<Task<std::optional<NodeStart>>> reads;
    for (const auto& node : topology->nodes) {
        if (node.datacenter != topology->local_datacenter && !session_->has_remote_writers()) continue;
        starts.nodes[to_string(node.host_id)].reset();
        if (std::ranges::count(down, node.endpoint, &cluster::Pool::DownNode::node) > 0) continue;
        asked.push_back(to_string(node.host_id));
        const auto known = sync_periods_.find(asked.back());
        reads.push_back(start_of(session_.get(), node.endpoint,
                                 known == sync_periods_.end() ? std::nullopt : std::optional(known->second.first), by));
    }
    const auto answers = co_await when_all(std::move(reads));
    for (std::size_t i = 0; i < asked.size(); ++i) {
        const auto& answer = answers[i];
        if (!answer) continue;
        starts.nodes[asked[i]] = answer->generation;
        if (answer->is_leaving) starts.leaving.insert(asked[i]);
        if (answer->syncs_late) sync_periods_[asked[i]] = {answer->generation, *answer->syncs_late};
    }
    std::erase_if(sync_periods_, [&](const auto& node) { return !starts.nodes.contains(node.first); });
    for (const auto& [host, period] : sync_periods_) {
        if (period.second) starts.sync_late.insert(host);
    }
    co_return starts;
}

Task<Result<control::WallMicros>> LiveClusterView::clock(Deadline by) {
    co_return time_told(co_await session_->read_at(cql::Consistency::one, kSelectTime, by));
}

std::vector<Endpoint> LiveClusterView::live_nodes() const {
    std::vector<Endpoint> live;
    const auto topology = cluster_.topology();
    if (!topology) return live;
    const auto down = cluster_.pool().nodes_down();
    for (const auto& node : topology->nodes) {
        if (node.datacenter == topology->local_datacenter &&
            !std::ranges::contains(down, node.endpoint, &cluster::Pool::DownNode::node))
            live.push_back(node.endpoint);
    }
    return live;
}

Task<Result<control::WallMicros>> LiveClusterView::node_clock(Endpoint node, Deadline by) {
    co_return time_told(co_await cluster::read_on_node(session_.get(), std::move(node), kSelectTime, by));
}

Task<Status> LiveClusterView::see_schema(Deadline by) {
    AWAIT_OK(cluster_.schema_as_of(Shard::here().clock().now(), by));
    co_return ok();
}

control::ClusterStatus LiveClusterView::status() const {
    control::ClusterStatus status;
    status.keyspace_map = cluster_.options().pool.keyspace_map;
    if (const auto topology = cluster_.topology()) {
        status.name = topology->cluster_name;
        status.topology = topology;
        status.round_trip = cluster_.round_trip();
        for (const auto& node : topology->nodes) {
            if (node.datacenter == topology->local_datacenter && (status.rack.empty() || node.rack < status.rack))
                status.rack = node.rack;
        }
        status.release_version = topology->release_version();
        status.nodes = topology->local_node_count();
        status.scylla_version = topology->scylla_version;
        for (const auto& node : topology->nodes) status.hosts.push_back(to_string(node.host_id));
        std::ranges::sort(status.hosts);
        status.local_datacenter = topology->local_datacenter;
        for (const auto& node : topology->nodes) {
            if (node.datacenter != topology->local_datacenter) continue;
            auto address = node.route ? to_string(node.route->address) : to_string(node.endpoint);
            if (!node.route || std::ranges::count(status.local_nodes, address) == 0)
                status.local_nodes.push_back(std::move(address));
        }
        // Reading system.versions takes a GRANT, which may come after the topology was loaded.
        if (topology->is_scylla && status.scylla_version.empty()) status.scylla_version = scylla_version_;
        for (const auto& one : cluster_.pool().nodes_down()) status.down.push_back({to_string(one.node), one.why});
        // Open connections outlive a password, so the nodes alone would not show a refused login.
        if (status.down.empty() && !cluster_.is_connected() && !cluster_.awaits_record() &&
            !cluster_.why_not_connected().empty())
            status.down.push_back({"control connection", cluster_.why_not_connected(), true});
    } else {
        for (const auto& contact : cluster_.options().contact_points)
            status.down.push_back({fmt::format("{}:{}", contact.host, contact.port), cluster_.why_not_connected()});
    }
    if (auto denial = rules_ ? rules_->denial(side_) : ""; !denial.empty())
        status.down.push_back({"login check", std::move(denial), true});
    // What the control connection hears decides whether the cluster is there; of its nodes the pool knows those it
    // uses.
    const auto used = cluster_.pool().nodes_up();
    status.nodes_up = cluster_.is_connected() ? std::max<std::uint64_t>(used, 1) : used;
    if (!cluster_.has_responding_node()) status.nodes_up = 0;
    status.logins = cluster_.options().pool.link->logins();
    if (const auto& stranger = cluster_.stranger();
        stranger && !is_up() && !known_.is_of(routing::other(side_), *stranger)) {
        for (const auto& node : stranger->nodes) status.replacement.push_back(to_string(node.host_id));
    }
    return status;
}

Task<std::vector<std::string>> LiveClusterView::versions(Deadline by) {
    std::vector<std::string> versions;
    const auto topology = cluster_.topology();
    if (!topology) co_return versions;
    const auto down = cluster_.pool().nodes_down();
    for (const auto& node : topology->nodes) {
        auto version = node.release_version;
        if (topology->is_scylla) {
            if (node.datacenter != topology->local_datacenter) continue;
            if (std::ranges::find(down, node.endpoint, &cluster::Pool::DownNode::node) != down.end()) continue;
            version = co_await scylla_version_of(session_.get(), node.endpoint, by);
        }
        if (!version.empty()) versions.push_back(std::move(version));
    }
    std::ranges::sort(versions, cluster::version_less);
    const auto repeated = std::ranges::unique(versions);
    versions.erase(repeated.begin(), repeated.end());
    if (topology->is_scylla && !versions.empty()) scylla_version_ = versions.front();
    co_return versions;
}

Task<Result<cluster::OwnRights>> LiveClusterView::rights(Deadline by) {
    return own_rights_on(&cluster_, session_.get(), by);
}

Task<cluster::OtherClients> LiveClusterView::other_clients(Nanos max_age, Deadline by) {
    if (clients_read_at_ && Shard::here().now() - *clients_read_at_ < max_age) co_return clients_;
    const auto topology = cluster_.topology();
    const auto& mark = cluster_.options().pool.mark;
    auto listed = co_await cluster::read_other_clients(session_.get(), topology, mark, by);
    co_await abandoned_.remove_from(&listed, session_.get(), topology, mark, by);
    clients_ = std::move(listed);
    clients_read_at_ = Shard::here().now();
    co_return clients_;
}

}  // namespace penumbra::app
