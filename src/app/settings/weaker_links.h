#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "app/settings/settings.h"

/// Compares the TLS of each link with that of the link to the source. It reads no file.
namespace penumbra::app {

/// The values of accept-weaker-links.
inline constexpr std::array<std::string_view, 5> kLinkNames{"applications", "target", "proxies", "etcd", "admin"};

struct WeakerLink {
    std::string_view name;
    /// The settings that mend it, each as a line of a settings file. FILE stands for a path.
    std::vector<std::string> missing;

    /// Names the link and both ways out.
    std::string describe() const;
};

/// The links that lack something that the source's has, except those in accept-weaker-links.
std::vector<WeakerLink> weaker_links(const Settings& settings);

/// Fails with one line for each of weaker_links().
Status check_links(const Settings& settings);

}  // namespace penumbra::app
