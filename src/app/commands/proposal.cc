#include "app/commands/proposal.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "control/model/column_guess.h"
#include "control/tenants/column_advice.h"
#include "routing/scope.h"
#include "sync/rows/schema_check.h"

namespace penumbra::app {

namespace {

std::set<std::string> datacenters_of(const cluster::Topology& topology) {
    std::set<std::string> names;
    for (const auto& node : topology.nodes) names.insert(node.datacenter);
    return names;
}

Status choose_listen(const cluster::Topology& source, const cluster::Topology& target, const Endpoint& own,
                     Proposal& proposal) {
    for (std::uint16_t port = 9042;; ++port) {
        TRY(const auto listen, Endpoint::from_address(own.address(), port));
        const auto is_there = [&](const cluster::Node& node) { return node.endpoint == listen; };
        if (listen == source.contact || listen == target.contact) continue;
        if (std::ranges::any_of(source.nodes, is_there) || std::ranges::any_of(target.nodes, is_there)) continue;
        proposal.choices.push_back({"listen", to_string(listen), "This host reaches the source from this address."});
        return ok();
    }
}

/// Without the setting, the local data centre depends on which contact point responds first.
void pin_datacenter(const config::Setting<std::string>& setting, const cluster::Topology& topology,
                    Proposal& proposal) {
    const auto all = datacenters_of(topology);
    if (!setting().empty() || all.size() < 2) return;
    proposal.choices.push_back({setting.name(), topology.local_datacenter,
                                fmt::format("The contact point is here. The cluster has {}.", fmt::join(all, ", "))});
}

/// A name that both clusters have stays. Of the others, the local ones are a pair, and so are the last two.
void map_datacenters(const cluster::Topology& source, const cluster::Topology& target, Proposal& proposal) {
    auto from = datacenters_of(source);
    auto to = datacenters_of(target);
    std::erase_if(from, [&](const std::string& name) { return to.erase(name) > 0; });
    std::vector<std::string> pairs;
    const auto pair_up = [&](const std::string& one, const std::string& other) {
        pairs.push_back(one + "=" + other);
        from.erase(from.find(one));
        to.erase(to.find(other));
    };
    if (from.contains(source.local_datacenter) && to.contains(target.local_datacenter))
        pair_up(source.local_datacenter, target.local_datacenter);
    if (from.size() == 1 && to.size() == 1) pair_up(*from.begin(), *to.begin());
    if (!pairs.empty()) {
        proposal.choices.push_back({"map-datacenter", fmt::to_string(fmt::join(pairs, ",")),
                                    "The clusters have different data centre names."});
    }
    if (from.empty()) return;
    proposal.warnings.push_back(
        fmt::format("the target has no data centre for {}. Add it to map-datacenter, or create the keyspaces that "
                    "replicate there on the target yourself",
                    fmt::join(from, ", ")));
}

Status choose_tenant_column(const Settings& given, const cql::Schema& schema, Proposal& proposal) {
    std::vector<control::KeySample> tables;
    for (const auto* table : sync::tables_in_scope(schema, routing::Scope(), routing::TenantColumns()))
        tables.push_back({table});
    TRY(auto columns, routing::TenantColumns::make(given.tenant_column(), given.tenant_rules()));
    if (given.tenant_column.origin().empty()) {
        if (!control::has_tenant_tables(schema, columns)) {
            if (auto likely = control::most_common_column(tables, columns); !likely.empty()) {
                TRY(columns, routing::TenantColumns::make(std::move(likely), given.tenant_rules()));
            }
        }
        const auto with_column = std::ranges::count_if(
            tables, [&](const control::KeySample& one) { return columns.of(*one.table).is_in_partition_key(); });
        proposal.choices.push_back({"tenant-column", columns.name(),
                                    fmt::format("{} of {} tables have it in the partition key. Check this guess.",
                                                with_column, tables.size())});
    }
    std::ranges::move(control::advise_tenant_columns(schema, tables, columns), std::back_inserter(proposal.warnings));
    return ok();
}

}  // namespace

Result<Proposal> propose_settings(const Settings& given, const ClusterSurvey& source, const ClusterSurvey& target,
                                  const Endpoint& own) {
    const auto& from = *source.topology;
    const auto& to = *target.topology;
    if (std::ranges::count(to.nodes, from.nodes.front().host_id, &cluster::Node::host_id) > 0) {
        return fail(Errc::conflict, fmt::format("--source and --target are the same cluster ('{}'); give the contact "
                                                "points of two clusters",
                                                from.cluster_name));
    }
    Proposal proposal;
    if (given.listen().empty()) {
        TRY(choose_listen(from, to, own, proposal));
    }
    pin_datacenter(given.source_datacenter, from, proposal);
    pin_datacenter(given.target_datacenter, to, proposal);
    if (given.map_datacenter().empty()) map_datacenters(from, to, proposal);
    TRY(choose_tenant_column(given, *source.schema, proposal));
    return proposal;
}

}  // namespace penumbra::app
