#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "cluster/topology.h"
#include "runtime/tls_context.h"

/// Astra's secure connect bundle: a zip with the address of a metadata service, and the certificates for that service
/// and for the gateway to the nodes. All functions that take a file or a server block.
namespace penumbra::app {

inline constexpr std::string_view kBundlePrefix = "bundle:";

/// The file of the contact point bundle:FILE, if that is the only one.
std::optional<std::filesystem::path> bundle_of(const std::vector<std::string>& contact_points);

Result<HostPort> metadata_service_of(const std::filesystem::path& bundle);
/// Takes the certificates from the bundle, also when it is replaced.
Status use_bundle(const std::filesystem::path& bundle, TlsOptions& options);

/// The contact points that the metadata service names, each with its route.
Result<std::vector<cluster::Node>> ask_metadata_service(const HostPort& service, const TlsContextPtr& tls,
                                                        Nanos timeout);
Result<std::vector<cluster::Node>> parse_metadata(std::string_view json);

}  // namespace penumbra::app
