#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include <fnmatch.h>

namespace penumbra::cluster {

/// The setting accept-new-rights: the users who may gain rights through Penumbra.
struct AcceptedUsers {
    std::vector<std::string> patterns;

    bool contains(const std::string& user) const {
        return std::ranges::any_of(patterns, [&](const std::string& pattern) {
            return pattern == user || ::fnmatch(pattern.c_str(), user.c_str(), 0) == 0;
        });
    }
};

}  // namespace penumbra::cluster
