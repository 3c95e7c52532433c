#include "proxy/topology/location.h"

#include <utility>

namespace penumbra::proxy {

namespace {

/// Pairs of an option's name and a pointer to its value.
auto location_options(auto& location) {
    return std::array{std::pair(std::string_view("PENUMBRA_DATACENTER"), &location.datacenter),
                      std::pair(std::string_view("PENUMBRA_RACK"), &location.rack),
                      std::pair(kDatacenterOptions.front(), &location.coordinators.front()),
                      std::pair(kDatacenterOptions.back(), &location.coordinators.back())};
}

}  // namespace

Location Location::from(const cql::StringMultimapView& supported) {
    Location location;
    for (const auto& [name, value] : location_options(location)) {
        for (const auto& [option, values] : supported) {
            if (option == name && !values.empty()) *value = *values.begin();
        }
    }
    return location;
}

void Location::add_to(cql::StringLists& supported) const {
    for (const auto& [name, value] : location_options(*this)) {
        if (!value->empty()) supported.push_back({name, {*value}});
    }
}

}  // namespace penumbra::proxy
