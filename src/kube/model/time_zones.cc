#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "kube/model/schedule.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

// libstdc++ has the database built in, and uses that copy on a host without tzdata.
const std::vector<std::string>& zone_names() {
    static const auto names = [] {
        const auto& database = std::chrono::get_tzdb();
        std::vector<std::string> out;
        out.reserve(database.zones.size() + database.links.size());
        for (const auto& zone : database.zones) out.emplace_back(zone.name());
        for (const auto& link : database.links) out.emplace_back(link.name());
        std::ranges::sort(out);
        return out;
    }();
    return names;
}

}  // namespace

bool is_time_zone(std::string_view name) {
    return name == "Local" || std::ranges::binary_search(zone_names(), name);
}

std::string nearest_time_zone(std::string_view name) {
    for (const auto& known : zone_names()) {  // `Berlin` is what people type for Europe/Berlin
        if (known.size() > name.size() && known.ends_with(name) && known[known.size() - name.size() - 1] == '/')
            return known;
    }
    return nearest_name(name, zone_names());
}

}  // namespace penumbra::kube
