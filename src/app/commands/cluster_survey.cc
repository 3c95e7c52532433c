#include "app/commands/cluster_survey.h"

#include <cerrno>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include "app/settings/addresses.h"
#include "app/settings/certificate_login.h"
#include "app/settings/keyspace_names.h"
#include "app/settings/tls_legs.h"
#include "cluster/clients.h"
#include "cluster/cluster.h"
#include "control/readiness/cluster_probe.h"
#include "control/record/record_table.h"
#include "runtime/async.h"

namespace penumbra::app {

namespace {

Result<cluster::ClusterOptions> survey_options(const Settings& settings, routing::Side side) {
    const bool is_source = side == routing::Side::source;
    TRY(const auto legs, TlsLegs::load(settings));
    cluster::ClusterOptions options;
    TRY(options.contact_points, contact_points(is_source ? settings.source() : settings.target(), to_string(side)));
    options.pool.cluster = to_string(side);
    options.pool.credentials = {is_source ? settings.source_user() : settings.target_user(),
                                is_source ? settings.source_password() : settings.target_password()};
    options.pool.tls = is_source ? legs.source : legs.target;
    TRY(options.routes, node_routes(settings, side, options.pool.tls));
    choose_certificate_login(settings, side, options);
    options.pool.connect_timeout = settings.connect_timeout();
    options.local_datacenter = is_source ? settings.source_datacenter() : settings.target_datacenter();
    options.request_timeout = settings.request_timeout();
    if (!is_source) {
        TRY(options.pool.keyspace_map, choose_keyspace_map(settings));
    }
    return options;
}

Task<std::vector<control::ClusterStatus::Down>> silent_nodes(cluster::Cluster* surveyed) {
    const auto topology = surveyed->topology();
    const auto session = surveyed->session();
    const auto& options = surveyed->options();
    const auto by = Deadline::in(Shard::here().clock(), options.pool.connect_timeout + options.request_timeout);
    std::vector<std::string> asked;
    std::vector<Task<Result<cql::Rows>>> reads;
    for (const auto& node : topology->nodes) {
        if (node.datacenter != topology->local_datacenter) continue;
        asked.push_back(to_string(node.endpoint));
        reads.push_back(cluster::read_on_node(session.get(), node.endpoint, "SELECT key FROM system.local", by));
    }
    const auto answers = co_await when_all(std::move(reads));
    std::vector<control::ClusterStatus::Down> down;
    for (std::size_t i = 0; i < asked.size(); ++i) {
        if (!answers[i]) down.push_back({asked[i], answers[i].error().what});
    }
    co_return down;
}

Task<Result<control::GrantFacts>> read_grant_facts(cluster::Cluster* surveyed, std::string record_keyspace) {
    const auto session = surveyed->session();
    const auto by = Deadline::in(Shard::here().clock(), surveyed->options().request_timeout);
    control::GrantFacts facts;
    AWAIT_VALUE(facts.own, own_rights_on(surveyed, session.get(), by));
    if (facts.own.unlimited) co_return facts;
    control::RecordTable record(*surveyed, record_keyspace);
    const auto index = co_await record.read(std::string(control::RecordIndex::kPart));
    facts.record_keyspace = std::move(record_keyspace);
    facts.has_record = index || index.error().code != Errc::not_found;
    facts.reads_client_routes = surveyed->topology()->has_client_routes;
    facts.keyspace_map = surveyed->options().pool.keyspace_map;
    co_return facts;
}

/// It reads the grants if it gets a `record_keyspace`.
Task<void> take_survey(cluster::ClusterOptions options, std::optional<std::string> record_keyspace,
                       std::optional<Result<ClusterSurvey>>* outcome) {
    auto& shard = Shard::here();
    const auto by = Deadline::in(shard.clock(), options.pool.connect_timeout + options.request_timeout);
    cluster::Cluster surveyed(std::move(options), shard, std::vector<Shard*>{&shard});
    const auto started = co_await surveyed.start(by);
    Result<control::RoleCatalog> roles = control::RoleCatalog();
    Result<control::GrantFacts> grants = control::GrantFacts();
    std::vector<control::ClusterStatus::Down> down;
    if (started) {
        down = co_await silent_nodes(&surveyed);
        const auto probe = control::probe_of(surveyed);
        roles = co_await probe->access({}, Deadline::in(shard.clock(), surveyed.options().request_timeout));
        if (record_keyspace) grants = co_await read_grant_facts(&surveyed, *record_keyspace);
    }
    co_await surveyed.stop();
    if (started) {
        outcome->emplace(ClusterSurvey{surveyed.topology(), surveyed.schema(), surveyed.round_trip(), std::move(roles),
                                       std::move(down), std::move(grants)});
    } else {
        outcome->emplace(fail(started.error()));
    }
}

}  // namespace

Task<Result<cluster::OwnRights>> own_rights_on(cluster::Cluster* asked, cluster::Session* session, Deadline by) {
    if (asked->authenticator())
        co_return co_await cluster::read_own_rights(session, asked->options().pool.credentials.username, by);
    // Without a name the user comes from our certificate, or the cluster checks no logins.
    cluster::QueryOptions options;
    options.by = by;
    const auto roles = co_await session->execute("LIST ROLES", {}, options);
    if (!roles && roles.error().code == Errc::server) co_return cluster::OwnRights{{}, true, {}};
    if (!roles) co_return fail(roles.error());
    co_return fail(Errc::unsupported,
                   "the cluster takes Penumbra's role from a certificate, so the role's name is unknown");
}

Result<ClusterSurvey> survey_cluster(const Settings& settings, routing::Side side, WithGrants with_grants) {
    TRY(const auto options, survey_options(settings, side));
    std::optional<std::string> record_keyspace;
    if (with_grants == WithGrants::yes) record_keyspace = settings.record_keyspace();
    Shard shard("survey");
    Gate gate;
    std::optional<Result<ClusterSurvey>> outcome;
    bool begun = false;
    shard.run([&] {
        if (!std::exchange(begun, true)) gate.spawn(take_survey(options, record_keyspace, &outcome));
        return outcome.has_value() && gate.holders() == 0;
    });
    auto survey = std::move(outcome).value();
    if (!survey) return fail(survey.error().in(fmt::format("--{}", to_string(side))));
    return survey;
}

Result<Endpoint> local_address_towards(const Endpoint& peer) {
    const int fd = ::socket(peer.raw()->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return fail(system_error("open a socket to", to_string(peer), errno));
    sockaddr_storage own{};
    auto* address = reinterpret_cast<sockaddr*>(&own);
    socklen_t size = sizeof own;
    const bool is_routed = ::connect(fd, peer.raw(), peer.raw_size()) == 0 && ::getsockname(fd, address, &size) == 0;
    const int error = errno;
    ::close(fd);
    if (!is_routed) return fail(system_error("find the route to", to_string(peer), error));
    return Endpoint::from_sockaddr(address, size);
}

}  // namespace penumbra::app
