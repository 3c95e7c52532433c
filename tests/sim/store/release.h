#pragma once

#include <cstdint>
#include <string_view>

namespace penumbra::sim {

/// The release of Cassandra that is simulated.
enum class Release : std::uint8_t { v4_1, v5_0 };

/// The value of `system.local.release_version`.
constexpr std::string_view to_string(Release release) {
    return release == Release::v4_1 ? "4.1.9" : "5.0.5";
}

/// The value of `system.local.cql_version`.
constexpr std::string_view cql_version(Release release) {
    return release == Release::v4_1 ? "3.4.6" : "3.4.7";
}

}  // namespace penumbra::sim
