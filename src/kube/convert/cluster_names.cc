#include "kube/convert/cluster_names.h"

#include <algorithm>
#include <set>

#include "kube/validate/validate.h"

namespace penumbra::kube {

namespace {

/// At most `size` characters, at the end of a word when that leaves most of them.
std::string cut(std::string text, std::size_t size) {
    if (text.size() <= size) return text;
    const bool inside_a_word = text[size] != '-';
    text.resize(size);
    const auto dash = text.rfind('-');
    if (inside_a_word && dash != std::string::npos && dash >= size / 2) text.resize(dash);
    while (text.ends_with('-')) text.pop_back();
    return text;
}

/// Services are called after the cluster, and most versions of Kubernetes want a letter first there.
std::string service_label(const std::string& text) {
    auto label = to_dns_label(text);
    return label[0] >= '0' && label[0] <= '9' ? cut("c" + label, 63) : label;
}

std::size_t longest(const std::vector<std::string>& names) {
    std::size_t most = 0;
    for (const auto& name : names) most = std::max(most, name.size());
    return most;
}

std::vector<std::string> numbered(std::size_t count) {
    std::vector<std::string> names;
    for (std::size_t i = 1; i <= count; ++i) names.push_back("r" + std::to_string(i));
    return names;
}

}  // namespace

std::size_t ClusterNames::longest_joined() const {
    return cluster.size() + 1 + datacenter.size() + 1 + longest(racks);
}

ClusterNames ClusterNames::fitted() const {
    ClusterNames out{service_label(cluster), to_dns_label(datacenter), {}};
    for (const auto& rack : racks) out.racks.push_back(to_dns_label(rack));
    const bool distinct = std::set<std::string>(out.racks.begin(), out.racks.end()).size() == racks.size();
    if (!distinct || out.longest_joined() > kLongestRackName) out.racks = numbered(racks.size());
    constexpr std::size_t shortest = 12;  // fewer characters say nothing any more
    const auto room = kLongestRackName - 2 - longest(out.racks);
    if (out.longest_joined() > kLongestRackName)
        out.cluster = cut(out.cluster, std::max(shortest, room - std::min(room, out.datacenter.size())));
    if (out.longest_joined() > kLongestRackName) out.datacenter = cut(out.datacenter, room - out.cluster.size());
    return out;
}

}  // namespace penumbra::kube
