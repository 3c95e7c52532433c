#include "app/settings/bundle.h"

#include <memory>

#include <boost/json/parse.hpp>
#include <fmt/format.h>
#include <minizip/unzip.h>

#include "cli/text/json_view.h"
#include "cluster/node_routes.h"
#include "http/client.h"
#include "runtime/tls_flag.h"

namespace penumbra::app {

namespace {

/// Of a file in a bundle, and of the metadata. Both have a few kilobytes.
constexpr unsigned kLargestBundlePart = 1 << 20;

Result<std::string> unzip_file(const std::filesystem::path& bundle, const std::string& name) {
    const auto wrong = [&bundle](const std::string& what) {
        return fail(Errc::invalid_argument, fmt::format("the bundle {} {}", bundle.native(), what));
    };
    errno = 0;
    const std::unique_ptr<void, decltype(&unzClose)> zip(unzOpen64(bundle.c_str()), unzClose);
    if (!zip && errno != 0) return wrong("cannot be read: " + std::generic_category().message(errno));
    if (!zip) return wrong("is not a zip file");
    if (unzLocateFile(zip.get(), name.c_str(), 1) != UNZ_OK) return wrong("has no file " + name);
    std::string text(kLargestBundlePart, '\0');
    const int size =
        unzOpenCurrentFile(zip.get()) == UNZ_OK ? unzReadCurrentFile(zip.get(), text.data(), kLargestBundlePart) : -1;
    // Closing compares the checksum.
    if (size < 0 || unzeof(zip.get()) != 1 || unzCloseCurrentFile(zip.get()) != UNZ_OK)
        return wrong(fmt::format("has a file {} that is damaged, encrypted or larger than 1 MiB", name));
    text.resize(static_cast<std::size_t>(size));
    return text;
}

/// Null if the text is not JSON.
boost::json::value json_or_null(std::string_view text) {
    boost::json::error_code error;
    return boost::json::parse(text, error);
}

}  // namespace

std::optional<std::filesystem::path> bundle_of(const std::vector<std::string>& contact_points) {
    if (contact_points.size() != 1 || !contact_points.front().starts_with(kBundlePrefix)) return std::nullopt;
    // bundle:9042 is a host and its port.
    if (HostPort::parse(contact_points.front())) return std::nullopt;
    return contact_points.front().substr(kBundlePrefix.size());
}

Result<HostPort> metadata_service_of(const std::filesystem::path& bundle) {
    TRY(const auto text, unzip_file(bundle, "config.json"));
    const auto config = json_or_null(text);
    auto service =
        HostPort::parse(fmt::format("{}:{}", cli::text_or_empty(config, "host"), cli::text_or_empty(config, "port")));
    if (service) return service;
    return fail(Errc::invalid_argument,
                fmt::format("config.json of the bundle {} has no valid host and port", bundle.native()));
}

Status use_bundle(const std::filesystem::path& bundle, TlsOptions& options) {
    if (!options.ca.empty() || !options.certificate.empty() || !options.key.empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}, .cert and .key cannot be set, because the bundle has these files",
                                tls_flag(options, "ca")));
    }
    options.archive = bundle;
    options.unpack = unzip_file;
    options.ca = "ca.crt";
    options.certificate = "cert";
    options.key = "key";
    return ok();
}

Result<std::vector<cluster::Node>> parse_metadata(std::string_view json) {
    const auto metadata = json_or_null(json);
    const auto gateway =
        HostPort::parse(cli::text_or_empty(metadata, "contact_info/sni_proxy_address"), cluster::kUsualPort);
    if (!gateway) return fail(Errc::malformed, "its response has no valid contact_info.sni_proxy_address");
    std::vector<cluster::Node> nodes;
    for (const auto& one : cli::list(metadata, "contact_info/contact_points")) {
        const auto host_id = cql::Uuid::parse(one.is_string() ? std::string_view(one.get_string()) : "");
        if (!host_id) return fail(Errc::malformed, "a contact point in its response is not a host id");
        nodes.push_back(cluster::behind_gateway(gateway.value(), host_id.value()));
    }
    if (nodes.empty()) return fail(Errc::malformed, "its response has no contact_info.contact_points");
    return nodes;
}

Result<std::vector<cluster::Node>> ask_metadata_service(const HostPort& service, const TlsContextPtr& tls,
                                                        Nanos timeout) {
    const auto ask = [&]() -> Result<std::vector<cluster::Node>> {
        TRY(const auto addresses, resolve(service));
        tls->known_as(service.host, addresses);
        http::Client client({.addresses = addresses, .tls = tls, .max_response_bytes = kLargestBundlePart});
        TRY(const auto response,
            client.send({"GET", "/metadata", {{"Host", to_string(service)}}}, Deadline::in(Clock::system(), timeout)));
        if (response.status != 200) return fail(Errc::unavailable, fmt::format("HTTP {}", response.status));
        return parse_metadata(response.body);
    };
    auto nodes = ask();
    if (nodes) return nodes;
    // A database that was idle or is being resized answers again later.
    return fail(Errc::unavailable,
                fmt::format("the metadata service {} of the bundle: {}", to_string(service), nodes.error().what));
}

}  // namespace penumbra::app
