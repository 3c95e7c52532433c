#include "app/settings/tls_legs.h"

#include "app/settings/bundle.h"
#include "app/settings/client_tls.h"
#include "etcd/options.h"

namespace penumbra::app {

namespace {

/// Null when its clients speak in clear.
Result<TlsContextPtr> port_tls(const Settings::ServerTls& settings, const char* name) {
    TlsOptions options;
    options.name = name;
    options.certificate = settings.certificate();
    options.key = settings.key();
    options.ca = settings.client_ca();
    options.minimum = tls_version(settings.minimum());
    if (settings.client_auth() == "optional") options.client_auth = TlsClientAuth::optional;
    if (settings.client_auth() == "required") options.client_auth = TlsClientAuth::required;
    const bool wanted = !options.certificate.empty() || !options.key.empty() || !options.ca.empty() ||
                        options.client_auth != TlsClientAuth::none;
    if (!wanted) return TlsContextPtr();
    TRY(auto context, TlsContext::make(TlsRole::server, std::move(options)));
    return context;
}

}  // namespace

Result<TlsLegs> TlsLegs::load(const Settings& settings) {
    TlsLegs legs;
    TRY(legs.listen, port_tls(settings.listen_tls, "listen-tls"));
    TRY(legs.source, make_client_tls(settings.source_tls, "source-tls", bundle_of(settings.source())));
    TRY(legs.target, make_client_tls(settings.target_tls, "target-tls", bundle_of(settings.target())));
    TRY(legs.admin, port_tls(settings.admin_tls, "admin-tls"));
    if (etcd::is_etcd(settings.state())) {
        TRY(legs.state, make_client_tls(settings.state_access.tls, "state-tls"));
    }
    if (settings.has_other_proxies()) {
        TRY(legs.proxies, make_client_tls(settings.proxies_tls, "proxies-tls"));
    }
    return legs;
}

std::vector<TlsContextPtr> TlsLegs::all() const {
    std::vector<TlsContextPtr> used;
    for (const auto& leg : {listen, source, target, proxies, state, admin}) {
        if (leg) used.push_back(leg);
    }
    return used;
}

void TlsLegs::collect(metrics::MetricWriter& out) const {
    for (const auto& leg : all()) {
        if (const auto certificate = leg->certificate()) {
            out.gauge("penumbra_tls_certificate_not_after_seconds",
                      "When the first certificate of Penumbra's chain expires, in seconds since 1970-01-01 UTC.",
                      static_cast<double>(certificate->not_after), {{"leg", leg->options().name}});
        }
    }
}

}  // namespace penumbra::app
