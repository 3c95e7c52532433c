#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "routing/phase.h"

namespace penumbra::control {

/// A fleet as one of its proxies sees it.
struct FleetStatus {
    struct Proxy {
        /// `lost`: it does not answer, or it is listed in --proxies and is no member.
        enum class Role : std::uint8_t { leader, follower, lost };

        std::string id;  ///< empty for a proxy that has never joined
        std::string address;
        std::string admin = {};
        std::string version = {};  ///< empty for a proxy that has never joined
        std::string datacenter = {};
        Role role = Role::lost;
        bool is_self = false;
        std::vector<routing::Side> clusters_down = {};
        std::string host = {};    ///< the name of its machine or pod
        std::string commit = {};  ///< that it was built from; empty if the build does not know it
    };
    /// The journal of a former leader that the present leader does not have.
    struct Journal {
        std::string proxy;  ///< its address
        std::uint64_t term = 0;
        bool is_lost = false;  ///< the leader has stopped waiting, and verifies the migrations instead
        std::vector<std::string> migrations = {};
    };
    struct Etcd {
        /// `older`: restored or emptied. The remedy is `penumbra state rebuild`.
        enum class State : std::uint8_t { ok, down, full, older };

        State state = State::ok;
        std::string address = {};
        std::string error = {};  ///< with the remedy
        std::optional<std::uint64_t> bytes = {};
    };

    std::uint64_t term = 0;
    std::vector<Proxy> proxies = {};  ///< none has the role `leader` while no leader is heard
    std::vector<Journal> journals = {};
    Etcd etcd = {};
    std::vector<std::string> workers = {};       ///< their addresses
    std::vector<std::string> worker_hosts = {};  ///< in the same order
};

}  // namespace penumbra::control
