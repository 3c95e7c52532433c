#include "app/settings/addresses.h"

#include <algorithm>

#include <fmt/format.h>

#include "app/settings/bundle.h"

namespace penumbra::app {

namespace {

bool is_unspecified(const Endpoint& endpoint) {
    return std::ranges::all_of(endpoint.address(), [](Byte byte) { return byte == Byte{0}; });
}

/// ADDRESS[:PORT] or NAME[:PORT]. Of several addresses the lowest, so that all processes with one list tell the same.
Result<Endpoint> address_of(std::string_view text, std::uint16_t default_port, const LookUp& look_up) {
    auto numeric = Endpoint::parse(text, default_port);
    TRY(const auto parts, HostPort::parse(text, default_port));
    // "10.0.0" is a slip, and no name.
    if (numeric || parts.host.find_first_not_of("0123456789.:") == std::string::npos) return numeric;
    TRY(const auto found, look_up(parts));
    if (found.empty()) return fail(Errc::unavailable, fmt::format("'{}' has no address", parts.host));
    return *std::min_element(found.begin(), found.end());
}

}  // namespace

Result<std::vector<HostPort>> contact_points(const std::vector<std::string>& texts, std::string_view flag) {
    if (const auto bundle = bundle_of(texts)) {
        const auto service = metadata_service_of(*bundle);
        if (!service) return fail(service.error().in(fmt::format("--{}", flag)));
        return std::vector{service.value()};
    }
    std::vector<HostPort> contacts;
    for (const auto& text : texts) {
        auto parsed = HostPort::parse(text, 9042);
        if (!parsed) return fail(parsed.error().in(fmt::format("--{}", flag)));
        if (parsed.value().port == 0)
            return fail(Errc::invalid_argument, fmt::format("--{}: port 0 is invalid, in '{}'", flag, text));
        contacts.push_back(std::move(parsed).value());
    }
    if (contacts.empty())
        return fail(Errc::invalid_argument, fmt::format("--{} is empty; give HOST:PORT of one or more nodes", flag));
    return contacts;
}

Result<cluster::NodeRoutes> node_routes(const Settings& settings, routing::Side side, const TlsContextPtr& tls) {
    const bool is_source = side == routing::Side::source;
    const auto& setting = is_source ? settings.source_routes : settings.target_routes;
    const auto bundle = bundle_of(is_source ? settings.source() : settings.target());
    auto routes = cluster::NodeRoutes::parse(setting());
    if (bundle && !setting().empty()) routes = fail(Errc::invalid_argument, "a bundle has its own routes");
    if (!routes) return fail(routes.error().in("--" + setting.name()));
    if (!bundle) return routes;
    routes.value().find_gateway = [file = *bundle, tls,
                                   timeout = settings.connect_timeout()]() -> Result<std::vector<cluster::Node>> {
        TRY(const auto service, metadata_service_of(file));
        return ask_metadata_service(service, tls, timeout);
    };
    return routes;
}

Result<proxy::ProxyRingPtr> proxy_ring(const Settings& settings, const Endpoint& listen, const LookUp& look_up) {
    proxy::ProxyNode self;
    self.address = listen;
    if (!settings.advertise().empty()) {
        auto advertised = address_of(settings.advertise(), listen.port(), look_up);
        if (!advertised) return fail(advertised.error().in("--advertise"));
        self.address = advertised.value();
        if (is_unspecified(self.address))
            return fail(
                Errc::invalid_argument,
                fmt::format("--advertise {}: drivers cannot connect to a wildcard address", settings.advertise()));
    } else if (is_unspecified(listen)) {
        return fail(Errc::invalid_argument,
                    fmt::format("--listen {} listens on every address; set --advertise ADDRESS to the one that drivers "
                                "should use",
                                settings.listen()));
    }
    self.rack = settings.rack();
    std::vector<proxy::ProxyNode> others;
    // A worker may share the proxies' settings file, and is no node.
    for (const auto& text : settings.worker() ? std::vector<std::string>() : settings.proxies()) {
        const auto named = text.substr(0, text.find(';'));
        const auto address = address_of(named, self.address.port(), look_up);
        if (!address) return fail(address.error().in("--proxies"));
        auto node =
            proxy::ProxyNode::parse(to_string(address.value()) + text.substr(named.size()), self.address.port());
        if (!node) return fail(node.error().in("--proxies"));
        if (node.value().address == self.address && node.value().rack.empty()) node.value().rack = self.rack;
        others.push_back(std::move(node).value());
    }
    auto ring = proxy::ProxyRing::make(std::move(self), std::move(others));
    if (!ring) return fail(ring.error().in("--proxies"));
    return ring;
}

}  // namespace penumbra::app
