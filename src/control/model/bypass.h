#pragma once

#include <set>
#include <string>
#include <vector>

#include "cluster/client_name.h"
#include "routing/phase.h"

/// Clients that reach a cluster without Penumbra. Pure.
namespace penumbra::control {

using ClientNames = std::set<cluster::ClientName>;

/// The clients of one cluster that are not in `expected-clients`, and that no clean verify has followed.
struct Bypass {
    ClientNames clients = {};
    bool is_connected = false;  ///< one of them was, when the cluster last answered
    bool operator==(const Bypass&) const = default;
};

/// `patterns` is the setting `expected-clients`.
bool is_expected(const cluster::ClientName& client, const std::vector<std::string>& patterns);

/// Stands for the clients of a cluster that does not list them. The pattern `unknown@source` names that of the source.
cluster::ClientName hidden_clients_of(routing::Side side);

/// Each migration stores its set, so the set is small. Further clients lose their address, and then their whole name.
/// Only a wider pattern matches them.
void add_clients(ClientNames& names, const ClientNames& more);

/// "app@10.0.0.7 (DataStax Java Driver)"
std::string to_text(const cluster::ClientName& client);
/// The same for the first ones.
std::string to_text(const ClientNames& clients);
/// Names the clients of one cluster, and the way out.
std::string describe_bypass(const ClientNames& clients, routing::Side side);

}  // namespace penumbra::control
