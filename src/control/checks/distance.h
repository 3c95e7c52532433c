#pragma once

#include <string>

#include "base/clock.h"

namespace penumbra::control {

/// The round trips to both clusters, and what each phase adds to the requests of an application on this host.
struct Distance {
    Nanos source{0};
    Nanos target{0};

    bool is_far() const;
    /// One line, such as "round trip: source 0.2 ms, target 80 ms. shadow_async ...".
    std::string describe() const;
};

}  // namespace penumbra::control
