#include "app/settings/weaker_links.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "app/settings/admin_tokens.h"
#include "app/settings/bundle.h"
#include "etcd/options.h"

namespace penumbra::app {

namespace {

/// What protects a link.
struct LinkProtection {
    bool is_encrypted = false;
    bool verifies_server = false;
    bool has_client_certificate = false;
    bool requires_tls_1_3 = false;
};

LinkProtection protection_of(const ClientTls& tls, const std::vector<std::string>& contact_points = {}) {
    const bool has_bundle = bundle_of(contact_points).has_value();
    if (!has_bundle && !tls.is_on()) return {};
    return {true, tls.verify() != "none", has_bundle || !tls.certificate().empty(), tls.minimum() == "1.3"};
}

void add_if(bool is_missing, const config::AnySetting& setting, std::string_view value,
            std::vector<std::string>& missing) {
    if (is_missing) missing.push_back(fmt::format("{}: {}", setting.name(), value));
}

std::vector<std::string> missing_as_client(const LinkProtection& source, const ClientTls& tls,
                                           const std::vector<std::string>& contact_points = {}) {
    const auto own = protection_of(tls, contact_points);
    const bool lacks_certificate = source.has_client_certificate && !own.has_client_certificate;
    std::vector<std::string> missing;
    add_if(!own.is_encrypted, tls.ca, "FILE", missing);
    add_if(own.is_encrypted && source.verifies_server && !own.verifies_server, tls.verify, "full", missing);
    add_if(lacks_certificate, tls.certificate, "FILE", missing);
    add_if(lacks_certificate, tls.key, "FILE", missing);
    add_if(source.requires_tls_1_3 && tls.minimum() != "1.3", tls.minimum, "1.3", missing);
    return missing;
}

std::vector<std::string> missing_as_server(const LinkProtection& source, const Settings::ServerTls& tls) {
    std::vector<std::string> missing;
    add_if(tls.certificate().empty(), tls.certificate, "FILE", missing);
    add_if(tls.key().empty(), tls.key, "FILE", missing);
    add_if(source.has_client_certificate && tls.client_ca().empty(), tls.client_ca, "FILE", missing);
    add_if(source.has_client_certificate && tls.client_auth() != "required", tls.client_auth, "required", missing);
    add_if(source.requires_tls_1_3 && tls.minimum() != "1.3", tls.minimum, "1.3", missing);
    return missing;
}

std::vector<std::string> missing_between_proxies(const LinkProtection& source, const Settings& settings) {
    auto missing = missing_as_client(source, settings.proxies_tls);
    // The other end of this link is the port of the applications.
    add_if(settings.listen_tls.certificate().empty(), settings.listen_tls.certificate, "FILE", missing);
    add_if(settings.listen_tls.key().empty(), settings.listen_tls.key, "FILE", missing);
    return missing;
}

}  // namespace

std::string WeakerLink::describe() const {
    return fmt::format(
        "the link `{}` has less protection than the TLS to the source. Set `{}`, or add {} to accept-weaker-links",
        name, fmt::join(missing, "`, `"), name);
}

std::vector<WeakerLink> weaker_links(const Settings& settings) {
    auto source = protection_of(settings.source_tls, settings.source());
    std::vector<WeakerLink> links;
    if (!source.is_encrypted) return links;
    const auto add = [&](std::string_view name, std::vector<std::string> missing) {
        if (!missing.empty() && !std::ranges::contains(settings.accept_weaker_links(), name))
            links.push_back({name, std::move(missing)});
    };
    // Loopback is no exception, because the source gives nothing to the other users of this host either.
    add("applications", missing_as_server(source, settings.listen_tls));
    add("target", missing_as_client(source, settings.target_tls, settings.target()));
    if (settings.has_other_proxies()) add("proxies", missing_between_proxies(source, settings));
    if (etcd::is_etcd(settings.state())) add("etcd", missing_as_client(source, settings.state_access.tls));
    // The admin API shows keys and values. It authenticates its users itself, also on loopback.
    source.has_client_certificate = false;
    if (const auto admin = Endpoint::parse(settings.admin(), 8080); admin && !is_loopback(admin.value()))
        add("admin", missing_as_server(source, settings.admin_tls));
    return links;
}

Status check_links(const Settings& settings) {
    for (const auto& name : settings.accept_weaker_links()) {
        if (std::ranges::contains(kLinkNames, name)) continue;
        return fail(Errc::invalid_argument, fmt::format("--accept-weaker-links: there is no link '{}'; choose from {}",
                                                        name, fmt::join(kLinkNames, ", ")));
    }
    std::vector<std::string> lines;
    for (const auto& link : weaker_links(settings)) lines.push_back(link.describe());
    if (lines.empty()) return ok();
    return fail(Errc::invalid_argument, fmt::to_string(fmt::join(lines, "\n")));
}

}  // namespace penumbra::app
