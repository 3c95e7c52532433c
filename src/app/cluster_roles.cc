#include "app/cluster_roles.h"

#include <algorithm>
#include <fstream>

#include <fmt/format.h>

#include "app/remembered_nodes.h"
#include "base/inject.h"
#include "control/model/ownership.h"
#include "storage/whole_file.h"

namespace penumbra::app {

namespace {

std::filesystem::path handshake_file(const std::filesystem::path& directory, routing::Side side) {
    return directory / fmt::format("handshake-{}", routing::to_string(side));
}

}  // namespace

cluster::Handshake remembered_handshake(const std::filesystem::path& directory, routing::Side side, bool has_login) {
    cluster::Handshake handshake;
    std::ifstream in(handshake_file(directory, side));
    int version = 0;
    if (!(in >> version)) {
        if (has_login) handshake.authenticator = "org.apache.cassandra.auth.PasswordAuthenticator";
        return handshake;
    }
    if (version == static_cast<int>(cql::ProtocolVersion::v5)) handshake.newest_version = cql::ProtocolVersion::v5;
    if (std::string name; in >> name) handshake.authenticator = std::move(name);
    return handshake;
}

void ClusterRoles::remember_handshake(routing::Side side) {
    const auto& cluster = *with_.clusters[static_cast<std::size_t>(side)];
    if (!cluster.is_connected()) return;
    const cluster::Handshake now{cluster.newest_version(), cluster.authenticator()};
    if (std::exchange(remembered_[static_cast<std::size_t>(side)], now) == now) return;
    const auto written = storage::write_whole(
        handshake_file(with_.directory, side),
        fmt::format("{} {}\n", static_cast<int>(now.newest_version), now.authenticator.value_or("")));
    if (!written) log_.warn("a cluster's protocol version cannot be stored", {kv("error", written.error())});
}

void ClusterRoles::remember_nodes(routing::Side side) {
    const auto& cluster = *with_.clusters[static_cast<std::size_t>(side)];
    const auto topology = cluster.topology();
    if (!topology) return;
    const auto text = nodes_text(cluster.options().contact_points, *topology);
    if (std::exchange(stored_nodes_[static_cast<std::size_t>(side)], text) == text) return;
    const auto written = storage::write_whole(nodes_file(with_.directory, cluster.name()), text);
    if (!written) log_.warn("a cluster's nodes cannot be stored", {kv("error", written.error())});
}

bool ClusterRoles::needs_stand_in(routing::Side side) const {
    const auto& cluster = *with_.clusters[static_cast<std::size_t>(side)];
    if (records_[static_cast<std::size_t>(side)].is_rebuilt || cluster.is_down() || !cluster.schema()) return true;
    // A node checks a password at a quorum.
    if (minority_since_ && Shard::here().clock().now() - *minority_since_ >= kMinorityGrace) return true;
    // A cluster that returns gets its role back when it has the changes that it missed.
    return (chosen_.stand_in && !cluster.is_connected()) || lacks_changes(side);
}

bool ClusterRoles::lacks_changes(routing::Side side) const {
    if ((with_.pending_schema.has_role_change(side) || with_.lacks_roles(side)) && !INJECT("app.trust_old_roles"))
        return true;
    using State = schema::OwedSchemaChange::State;
    return std::ranges::any_of(with_.pending_schema.list(side), [this](const auto& change) {
        if (change.is_role_change()) return false;
        return change.state == State::owed || (chosen_.stand_in && change.state == State::asked);
    });
}

bool ClusterRoles::has_taken_over(routing::Side side) const {
    const auto router = with_.router();
    bool has_rest = false;
    bool has_failed_over = false;
    for (std::size_t at = 0; router && at < router->migrations().size(); ++at) {
        const auto& migration = router->migrations()[at];
        const auto& scope = router->scopes()->outline(at);
        if (routing::primary_of(migration.route.phase) != side) return false;
        has_rest |= scope.all_tenants() && scope.deny.empty() && scope.covers_table({}, {});
        has_failed_over |= migration.has_failed_over;
    }
    const auto checks_passwords = [](const auto* cluster) { return cluster->authenticator().has_value(); };
    if (!has_rest || !has_failed_over || with_.has_login_map || !std::ranges::all_of(with_.clusters, checks_passwords))
        return false;
    const auto& record = records_[static_cast<std::size_t>(side)];
    const auto own = with_.clusters[static_cast<std::size_t>(side)]->schema();
    if (!own || record.is_rebuilt || record.is_retired || lacks_changes(side)) return false;
    const auto shadow = with_.clusters[static_cast<std::size_t>(routing::other(side))]->schema();
    // A CDC reader requires the system tables of the cluster whose log it reads.
    if (shadow && std::ranges::any_of(shadow->tables(), &cql::Table::has_cdc_log)) return false;
    // A table that the stand-in lacks would take the default route, which leads to the shadow.
    return control::user_tables({own, shadow}) == control::user_tables({own, nullptr});
}

routing::Availability ClusterRoles::choose(const routing::PhaseSet& migration_phases) {
    // The caller publishes the router before it suspends, so run() sees that one.
    wake();
    return decide(migration_phases);
}

routing::Availability ClusterRoles::decide(const routing::PhaseSet& migration_phases) {
    records_ = with_.records();
    routing::Availability next;
    for (const auto side : routing::kSides) {
        if (records_[static_cast<std::size_t>(side)].is_retired) next.retired = side;
    }
    const auto usual = routing::primary_of(with_.default_phase);
    const auto other = routing::other(usual);
    const auto& pool = with_.clusters[static_cast<std::size_t>(usual)]->pool();
    if (pool.nodes_down().size() <= pool.nodes_up()) {
        minority_since_.reset();
    } else if (!minority_since_) {
        minority_since_ = Shard::here().clock().now();
    }
    const auto& candidate = *with_.clusters[static_cast<std::size_t>(other)];
    const auto is_its_primary = [other](routing::Phase phase) { return routing::primary_of(phase) == other; };
    const bool is_needed = needs_stand_in(usual) && candidate.schema() && !candidate.is_down() &&
                           std::ranges::any_of(migration_phases, is_its_primary);
    // These phases may be newer than the router.
    if (next.retired == usual || is_needed ||
        (std::ranges::all_of(migration_phases, is_its_primary) && has_taken_over(other)))
        next.stand_in = other;
    if (next.stand_in != chosen_.stand_in)
        log_.info("logins, system tables and schema changes go to another cluster",
                  {kv("cluster", next.stand_in.value_or(usual))});
    return chosen_ = next;
}

void ClusterRoles::start() {
    for (auto* cluster : with_.clusters) cluster->on_down([this] { gate_.spawn(update()); });
    gate_.spawn(run());
}

Task<void> ClusterRoles::update() {
    const auto before = chosen_;
    const auto router = with_.router();
    const bool has_changed = decide(router->migration_phases()) != before;
    for (const auto side : routing::kSides) {
        with_.known.allow(side, records_[static_cast<std::size_t>(side)].adopted_hosts);
        with_.clusters[static_cast<std::size_t>(side)]->set_retired(router->is_retired(side));
        remember_handshake(side);
        remember_nodes(side);
    }
    if (has_changed) co_await with_.publish();
}

Task<void> ClusterRoles::run() {
    auto& usual = *with_.clusters[static_cast<std::size_t>(routing::primary_of(with_.default_phase))];
    // The clusters share one notifier.
    const std::array<const Notifier*, 4> notifiers{&changed_, &usual.changed(), &usual.pool().node_reached(),
                                                   &with_.pending_schema.changed()};
    while (!stop_.requested()) {
        const auto seen = Notifier::version_of(notifiers);
        const auto began = Shard::here().clock().now();
        co_await update();
        const bool is_in_grace = minority_since_ && began < *minority_since_ + kMinorityGrace;
        const auto by = is_in_grace ? Deadline{*minority_since_ + kMinorityGrace} : Deadline::never();
        co_await Notifier::wait_for_any(notifiers, seen, by, &stop_);
    }
}

Task<void> ClusterRoles::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

}  // namespace penumbra::app
