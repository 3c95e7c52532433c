#include "control/model/bypass.h"

#include <algorithm>

#include <fmt/format.h>

#include "control/model/listing.h"

namespace penumbra::control {

bool is_expected(const cluster::ClientName& client, const std::vector<std::string>& patterns) {
    return std::ranges::any_of(patterns, [&](const auto& pattern) { return client.matches(pattern); });
}

cluster::ClientName hidden_clients_of(routing::Side side) {
    return {"unknown", std::string(routing::to_string(side)), {}};
}

void add_clients(ClientNames& names, const ClientNames& more) {
    constexpr std::size_t kWithAddress = 32;
    constexpr std::size_t kWithUser = 40;
    for (auto client : more) {
        if (!names.contains(client) && names.size() >= kWithAddress) client.address = "*";
        if (!names.contains(client) && names.size() >= kWithUser) client = {"*", "*", "*"};
        names.insert(std::move(client));
    }
}

std::string to_text(const cluster::ClientName& client) {
    const auto name = fmt::format("{}@{}", client.user, client.address);
    return client.driver.empty() ? name : fmt::format("{} ({})", name, client.driver);
}

std::string to_text(const ClientNames& clients) {
    std::vector<std::string> names;
    names.reserve(clients.size());
    for (const auto& client : clients) names.push_back(to_text(client));
    return first_names(names, 8);
}

std::string describe_bypass(const ClientNames& clients, routing::Side side) {
    const auto cluster_name = routing::to_string(side);
    if (clients.contains(hidden_clients_of(side))) {
        return fmt::format(
            "the {0} does not list its clients, and `penumbra check` says why. If no writer connects to it directly, "
            "add unknown@{0} to expected-clients",
            cluster_name);
    }
    return fmt::format(
        "clients bypass Penumbra on the {}: {}. Point writers at Penumbra, and add the others to expected-clients",
        cluster_name, to_text(clients));
}

}  // namespace penumbra::control
