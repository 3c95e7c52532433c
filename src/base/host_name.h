#pragma once

#include <array>
#include <string>

#include <unistd.h>

namespace penumbra {

/// This machine's name. In Kubernetes it is the pod's.
inline std::string host_name() {
    std::array<char, 256> name{};
    return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "an unknown host";
}

}  // namespace penumbra
