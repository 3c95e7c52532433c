#include "app/settings/combinations.h"

#include <fmt/format.h>

#include "etcd/options.h"
#include "fleet/member.h"

namespace penumbra::app {

Status check_combinations(const Settings& settings) {
    if (settings.force() && settings.reason().empty())
        return fail(Errc::invalid_argument, "--force requires --reason TEXT, which is kept in the audit log");
    if (settings.worker() && settings.fleet_address().empty())
        return fail(Errc::invalid_argument, "--worker requires --fleet-address, and the fleet's --state in etcd");
    if (settings.has_other_proxies() && !settings.listen_tls.certificate().empty() && !settings.proxies_tls.is_on()) {
        return fail(
            Errc::invalid_argument,
            "--proxies-tls.ca is missing: with listen-tls the proxies verify each other. Give the CA that signs "
            "their certificates, and proxies-tls.server-name if these lack the proxies' addresses");
    }
    if (settings.fleet_address().empty()) return ok();
    if (!etcd::is_etcd(settings.state()))
        return fail(Errc::invalid_argument, "--fleet-address: a fleet requires --state in etcd: etcd://HOST:2379/NAME");
    if (settings.request_timeout() <= fleet::kRequestLife) return ok();
    return fail(Errc::invalid_argument,
                fmt::format("--request-timeout: in a fleet the maximum is {} s, because a new leader waits for the "
                            "former leader's requests",
                            fleet::kRequestLife / Seconds(1)));
}

}  // namespace penumbra::app
