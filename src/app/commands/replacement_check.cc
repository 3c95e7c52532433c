#include "app/commands/replacement_check.h"

#include <algorithm>

#include <fmt/format.h>

#include "app/commands/cluster_survey.h"
#include "app/settings/tls_legs.h"
#include "cli/client/admin_client.h"
#include "cli/text/json_view.h"
#include "control/store/routing_state.h"
#include "http/client.h"
#include "member/founding.h"
#include "member/protocol_check.h"

namespace penumbra::app {

namespace {

/// What a running proxy reports. `status` and `settings` are null while its fleet has no leader.
struct Running {
    bool is_first = false;
    boost::json::value fleet = {}, status = {}, settings = {};

    bool is_fleet() const { return cli::find(fleet, "etcd/state") != nullptr; }
    /// The API does not show secrets.
    bool has_other(const config::AnySetting& setting) const {
        return !setting.secret() && std::ranges::any_of(cli::list(settings, "settings"), [&](const auto& one) {
            return cli::text(one, "name") == setting.name() &&
                   cli::text_or_empty(one, "value") != cli::printable(setting.text());
        });
    }
};

Result<std::optional<Running>> ask_running(const std::vector<std::string>& admins, const cli::Surroundings& around) {
    constexpr unsigned kNotServing = 503;
    for (const auto& admin : admins) {
        TRY(auto address, cli::AdminAddress::parse(admin));
        TRY(address.tls, cli::tls_of(address, {}, around.admin_tls));
        const cli::AdminClient client(std::move(address), Seconds(20), around.token);
        const auto get = [&client](const char* path) { return client.send({cli::Method::get, path}); };
        const auto body = [](const Result<cli::Reply>& reply) {
            return reply && !reply.value().refused() ? reply.value().document : boost::json::value();
        };
        const auto fleet = get("/v1/fleet");
        const bool is_away = fleet ? fleet.value().status == kNotServing
                                   : http::is_unreachable(fleet.error()) || fleet.error().code == Errc::timeout;
        if (is_away) continue;
        if (body(fleet).is_null())
            return fail(Errc::conflict,
                        fmt::format("the proxy at {} cannot be asked: {}", admin,
                                    fleet ? cli::text(fleet.value().document, "error/message") : fleet.error().what));
        return std::optional(
            Running{&admin == admins.data(), body(fleet), body(get("/v1/status")), body(get("/v1/settings"))});
    }
    return std::optional<Running>();
}

Status check_cluster(const Settings& settings, const Running& running, routing::Side side) {
    const std::string name(to_string(side));
    const auto state = cli::text(running.status, "clusters/" + name + "/state");
    const bool is_changed = std::ranges::any_of(settings.registry.all(), [&](const auto* setting) {
        return setting->name().starts_with(name) && running.has_other(*setting);
    });
    // The running proxies do without this cluster too.
    if (state == "retired" || ((state == "down" || state == "replaced") && !is_changed)) return ok();
    TRY(const auto survey, survey_cluster(settings, side));
    const auto hosts_of = [&running](routing::Side one) {
        return cli::list(running.status, fmt::format("clusters/{}/host_ids", to_string(one)));
    };
    const auto is_among = [&survey](const boost::json::array& hosts) {
        return std::ranges::any_of(survey.topology->nodes, [&hosts](const cluster::Node& node) {
            return std::ranges::count(hosts, boost::json::value(to_string(node.host_id))) > 0;
        });
    };
    const auto known = hosts_of(side);
    if (known.empty() ? !is_among(hosts_of(routing::other(side))) : is_among(known)) return ok();
    return fail(Errc::conflict,
                fmt::format("--{0}: '{1}' at {2} is not the cluster that the running proxies use as the {0}", name,
                            survey.topology->cluster_name, to_string(survey.topology->contact)));
}

Status check_etcd(const Settings& settings, const Running& running, const std::string& version, Restart restart) {
    if (!etcd::is_etcd(settings.state())) return ok();
    TRY(const auto legs, TlsLegs::load(settings));
    TRY(const auto options, etcd_options(settings.state(), settings.state_access, legs.state));
    // The restart of a fleet's only proxy is one of all.
    const std::size_t replaced_at_once = settings.proxies().size() > 1 ? 0 : 1;
    const auto same = member::check_protocol(options, version, restart == Restart::all ? SIZE_MAX : replaced_at_once);
    if (!same) return fail(same.error().in("--state"));
    const auto stored = control::RoutingReader(options).read();
    // A conflict is a state that has moved away, or is incomplete.
    if (!stored && stored.error().code != Errc::conflict) return fail(stored.error().in("--state"));
    const bool has_state = stored && stored.value()->epoch != routing::Epoch(0);
    if (running.is_fleet()) {
        TRY(const auto activity, member::look_for_fleet(options));
        if (has_state && activity == member::FleetActivity::running) return ok();
        return fail(Errc::conflict, fmt::format("--state: {} lacks the state of the running fleet", settings.state()));
    }
    if (!has_state || !running.has_other(settings.state)) return ok();
    return fail(Errc::conflict, fmt::format("--state: {} has a state, and the running proxy has another one. Delete "
                                            "the keys below /penumbra/{}/, or choose another etcd",
                                            settings.state(), options.name));
}

/// The proxies that leave must hand their journals to the first one. It may then have to read the state from etcd.
Status check_smaller_fleet(const Settings& settings, const Running& running) {
    constexpr std::uint64_t kMostToHandOver = 10'000;  // in the few seconds of a stop
    const auto& proxies = cli::list(running.fleet, "proxies");
    const bool is_smaller = settings.fleet_address().empty() || settings.proxies().size() < proxies.size();
    if (!running.is_fleet() || !is_smaller) return ok();
    const auto refuse = [](std::string_view why) -> Status {
        return fail(Errc::conflict, fmt::format("the fleet cannot shrink while {}; see `penumbra fleet`", why));
    };
    const auto self = std::ranges::find_if(proxies, [](const auto& one) { return cli::truth(one, "self"); });
    if (!running.is_first || self == proxies.end() || cli::text(*self, "role") == "lost")
        return refuse("its first proxy is down");
    if (cli::text(running.fleet, "etcd/state") != "ok") return refuse("etcd is not usable");
    for (const auto& journal : cli::list(running.fleet, "journals")) {
        if (cli::text(journal, "state") == "missing") return refuse("a journal is missing");
    }
    if (cli::text(*self, "role") != "leader" && cli::count(running.status, "journal/owed") > kMostToHandOver)
        return refuse(fmt::format("over {} writes are pending on another proxy", kMostToHandOver));
    return ok();
}

/// A start compares these settings with the state, which this process may be unable to read.
Status check_routes(const Settings& settings, const Running& running) {
    const auto has_begun = [](const auto& one) { return cli::text(one, "phase") != "source_only"; };
    const bool is_moving = cli::text(running.status, "default_phase") != "source_only" ||
                           std::ranges::any_of(cli::list(running.status, "migrations"), has_begun);
    for (const std::string_view name : {"tenant-column", "tenant-rules", "map-keyspace", "phase"}) {
        const auto& setting = *settings.registry.find(name);
        const bool keeps_stored = setting.origin().empty() && !name.starts_with("tenant");
        if (keeps_stored || !running.has_other(setting) || (!is_moving && name != "phase")) continue;
        return fail(Errc::conflict, fmt::format("--{} changes, and a start refuses that if it gives rows another "
                                                "primary. Skip this check only if it gives none",
                                                name));
    }
    return ok();
}

Status check_advertised(const Settings& settings) {
    if (settings.advertise().empty()) return ok();
    TRY(const auto name, HostPort::parse(settings.advertise(), 9042));
    if (const auto found = resolve(name); !found) return fail(found.error().in("--advertise"));
    return ok();
}

}  // namespace

Result<bool> check_replacement(const Settings& settings, const std::vector<std::string>& admins, Restart restart,
                               const cli::Surroundings& around) {
    TRY(const auto running, ask_running(admins, around));
    TRY(check_etcd(settings, running.value_or(Running()), around.version, restart));
    if (!running) return false;
    TRY(check_smaller_fleet(settings, *running));
    if (running->status.is_null() || running->settings.is_null())
        return fail(Errc::unavailable, "the running proxies do not report their status; see `penumbra fleet`");
    TRY(check_routes(settings, *running));
    TRY(check_advertised(settings));
    for (const auto side : routing::kSides) {
        TRY(check_cluster(settings, *running, side));
    }
    return true;
}

}  // namespace penumbra::app
