#pragma once

#include "admin/server.h"
#include "control/tests/fakes.h"

namespace penumbra::admin::testing {

/// For a single process with open access.
inline AdminOptions options_for(control::testing::World& world) {
    static const metrics::Collectors kNoCollectors;
    AdminOptions options;
    options.version = "0.1.0";
    options.listen = Endpoint::parse("127.0.0.9:9042").value();
    options.collectors = &kNoCollectors;
    options.data_plane = &world.data_plane;
    options.clusters = {&world.source, &world.target};
    return options;
}

}  // namespace penumbra::admin::testing
