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
#include "app/settings/tls_legs.h"
#include "cluster/cluster.h"
#include "control/readiness/cluster_probe.h"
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
    choose_certificate_login(settings, side, options);
    options.pool.connect_timeout = settings.connect_timeout();
    options.local_datacenter = is_source ? settings.source_datacenter() : settings.target_datacenter();
    options.request_timeout = settings.request_timeout();
    return options;
}

Task<void> take_survey(cluster::ClusterOptions options, std::optional<Result<ClusterSurvey>>* outcome) {
    auto& shard = Shard::here();
    const auto by = Deadline::in(shard.clock(), options.pool.connect_timeout + options.request_timeout);
    cluster::Cluster surveyed(std::move(options), shard, std::vector<Shard*>{&shard});
    const auto started = co_await surveyed.start(by);
    Result<control::RoleCatalog> roles = control::RoleCatalog();
    if (started) {
        const auto probe = control::probe_of(surveyed);
        roles = co_await probe->access({}, Deadline::in(shard.clock(), surveyed.options().request_timeout));
    }
    co_await surveyed.stop();
    if (started) {
        outcome->emplace(
            ClusterSurvey{surveyed.topology(), surveyed.schema(), surveyed.round_trip(), std::move(roles)});
    } else {
        outcome->emplace(fail(started.error()));
    }
}

}  // namespace

Result<ClusterSurvey> survey_cluster(const Settings& settings, routing::Side side) {
    TRY(const auto options, survey_options(settings, side));
    Shard shard("survey");
    Gate gate;
    std::optional<Result<ClusterSurvey>> outcome;
    bool begun = false;
    shard.run([&] {
        if (!std::exchange(begun, true)) gate.spawn(take_survey(options, &outcome));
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
