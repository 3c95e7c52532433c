#pragma once

#include <array>
#include <string>
#include <string_view>

#include "cql/protocol/responses.h"

namespace penumbra::proxy {

/// The data centre of each cluster whose nodes coordinate a proxy's requests, by Side. An empty name is unknown.
using Datacenters = std::array<std::string, 2>;

/// The options that name Datacenters, in a follower's STARTUP and in SUPPORTED.
inline constexpr std::array<std::string_view, 2> kDatacenterOptions{"PENUMBRA_SOURCE_DATACENTER",
                                                                    "PENUMBRA_TARGET_DATACENTER"};

/// Where a proxy is. Each proxy tells its peers in SUPPORTED. An empty name is unknown.
struct Location {
    std::string datacenter = {};  ///< as drivers see it
    std::string rack = {};
    Datacenters coordinators = {};

    static Location from(const cql::StringMultimapView& supported);
    /// The added options are views of this object.
    void add_to(cql::StringLists& supported) const;
    bool operator==(const Location&) const = default;
};

}  // namespace penumbra::proxy
