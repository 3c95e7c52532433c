#include "admin/documents/fleet_report.h"

#include <algorithm>
#include <utility>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/json.h"
#include "base/enum_names.h"
#include "base/host_name.h"

namespace penumbra::control {
ENUM_NAMES(FleetStatus::Proxy::Role, leader, follower, lost);
}  // namespace penumbra::control

namespace penumbra::admin {

namespace json = boost::json;
using control::FleetStatus;

namespace {

using ProxyRole = FleetStatus::Proxy::Role;
using EtcdState = FleetStatus::Etcd::State;

struct EtcdWords {
    const char* name = "";
    const char* summary = "";
    const char* remedy = "";
};

EtcdWords words_for(EtcdState state) {
    switch (state) {
        case EtcdState::ok:
            return {"ok"};
        case EtcdState::down:
            return {"down", "etcd is unreachable", "start etcd, or fix the network connection to it"};
        case EtcdState::full:
            return {"full", "etcd is full", "compact and defragment etcd, then run `etcdctl alarm disarm`"};
        case EtcdState::older:
            return {"older", "etcd is older than the proxies' state", "run `penumbra state rebuild`"};
    }
    return {};
}

const FleetStatus::Proxy* leader_of(const FleetStatus& fleet) {
    const auto found = std::ranges::find(fleet.proxies, ProxyRole::leader, &FleetStatus::Proxy::role);
    return found == fleet.proxies.end() ? nullptr : &*found;
}

std::ptrdiff_t count_lost(const FleetStatus& fleet) {
    return std::ranges::count(fleet.proxies, ProxyRole::lost, &FleetStatus::Proxy::role);
}

json::array problems_of(const FleetStatus& fleet) {
    json::array all;
    const auto add = [&](const char* kind, const std::string& summary, const char* remedy) {
        all.push_back(json::object{{"kind", kind}, {"summary", summary}, {"remedy", remedy}});
    };
    const bool has_etcd = fleet.etcd.state == EtcdState::ok;
    if (!leader_of(fleet))
        add("no_leader", "the fleet has no leader",
            has_etcd ? "if this lasts, start the lost proxies and read the proxies' logs" : "fix etcd first");
    if (!has_etcd) add("etcd", words_for(fleet.etcd.state).summary, words_for(fleet.etcd.state).remedy);
    for (const auto& journal : fleet.journals) {
        add("journal", fmt::format("the journal of {} is {}", journal.proxy, journal.is_lost ? "lost" : "missing"),
            journal.is_lost ? "wait until the leader has verified its migrations; `penumbra jobs` shows the progress"
                            : "start that proxy on its own disk");
    }
    for (const auto& proxy : fleet.proxies) {
        if (proxy.role == ProxyRole::lost)
            add("proxy", fmt::format("proxy {} is lost", proxy.address), "start it, or remove it from --proxies");
    }
    return all;
}

json::object proxy_json(const FleetStatus::Proxy& proxy) {
    json::array down;
    for (const auto side : proxy.clusters_down) down.emplace_back(std::string(routing::to_string(side)));
    return {{"id", text_or_null(proxy.id)},           {"address", proxy.address},
            {"host", text_or_null(proxy.host)},       {"admin", text_or_null(proxy.admin)},
            {"version", text_or_null(proxy.version)}, {"datacenter", text_or_null(proxy.datacenter)},
            {"role", enum_name(proxy.role)},          {"self", proxy.is_self},
            {"commit", text_or_null(proxy.commit)},   {"clusters_down", std::move(down)}};
}

}  // namespace

json::object fleet_json(const FleetStatus& fleet) {
    json::array proxies;
    for (const auto& proxy : fleet.proxies) proxies.push_back(proxy_json(proxy));
    json::array journals;
    for (const auto& one : fleet.journals) {
        journals.push_back(json::object{{"proxy", one.proxy},
                                        {"term", one.term},
                                        {"state", one.is_lost ? "lost" : "missing"},
                                        {"migrations", json::array(one.migrations.begin(), one.migrations.end())}});
    }
    json::object etcd{{"state", words_for(fleet.etcd.state).name},
                      {"address", text_or_null(fleet.etcd.address)},
                      {"error", text_or_null(fleet.etcd.error)},
                      {"bytes", json::value_from(fleet.etcd.bytes)}};
    const auto* leader = leader_of(fleet);
    return {{"term", fleet.term},
            {"leader", leader ? json::value(leader->address) : json::value()},
            {"proxies", std::move(proxies)},
            {"workers", json::array(fleet.workers.begin(), fleet.workers.end())},
            {"worker_hosts", json::array(fleet.worker_hosts.begin(), fleet.worker_hosts.end())},
            {"journals", std::move(journals)},
            {"etcd", std::move(etcd)},
            {"problems", problems_of(fleet)}};
}

json::object single_process_json(std::string address, std::string admin, std::string version, std::string commit) {
    FleetStatus alone;
    alone.proxies.push_back({.id = {},
                             .address = std::move(address),
                             .admin = std::move(admin),
                             .version = std::move(version),
                             .role = ProxyRole::leader,
                             .is_self = true,
                             .host = host_name(),
                             .commit = std::move(commit)});
    auto out = fleet_json(alone);
    out["etcd"] = nullptr;
    return out;
}

std::string why_no_leader(const FleetStatus& fleet) {
    if (fleet.etcd.state != EtcdState::ok)
        return fleet.etcd.error.empty() ? words_for(fleet.etcd.state).summary : fleet.etcd.error;
    if (const auto* leader = leader_of(fleet))
        return fmt::format("{} is elected but does not serve the admin API", leader->address);
    if (const auto lost = count_lost(fleet); lost > 0)
        return fmt::format("{} of {} proxies {} lost", lost, fleet.proxies.size(), lost == 1 ? "is" : "are");
    return "the leader election is in progress";
}

void collect_fleet(const FleetStatus& fleet, metrics::MetricWriter& out) {
    const auto* leader = leader_of(fleet);
    out.gauge("penumbra_fleet_leader", "1 on the proxy that leads the fleet.", leader && leader->is_self ? 1 : 0);
    out.gauge("penumbra_fleet_term", "Increases with each change of leader.", static_cast<double>(fleet.term));
    out.gauge("penumbra_fleet_members", "Proxies of the fleet, including lost ones.",
              static_cast<double>(fleet.proxies.size()));
    out.gauge("penumbra_fleet_members_lost", "Proxies that are unreachable or have not joined.",
              static_cast<double>(count_lost(fleet)));
    out.gauge("penumbra_fleet_journals_missing", "Journals of former leaders that the leader does not have.",
              static_cast<double>(fleet.journals.size()));
    for (const auto state : {EtcdState::ok, EtcdState::down, EtcdState::full, EtcdState::older}) {
        out.gauge("penumbra_etcd_state", "1 for the state of etcd, as this proxy sees it.",
                  state == fleet.etcd.state ? 1 : 0, {{"state", words_for(state).name}});
    }
    if (fleet.etcd.bytes)
        out.gauge("penumbra_etcd_bytes", "Size of etcd's database.", static_cast<double>(*fleet.etcd.bytes));
}

}  // namespace penumbra::admin
