#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "cluster/clients.h"

namespace penumbra::cluster {

/// A node lists the connections of a lost host until TCP gives them up, which can take hours. A running Penumbra sends
/// a request every second, so the request counts show which connections of another Penumbra are abandoned.
class AbandonedClients {
  public:
    static constexpr Seconds kSilence{10};

    /// Removes each Penumbra from `clients` that has sent no request for kSilence. ScyllaDB shows no counts.
    Task<void> remove_from(OtherClients* clients, Session* session, TopologyPtr topology, std::string own_mark,
                           Deadline by);

  private:
    struct Activity {
        std::map<std::string, std::int64_t> requests;  ///< by node
        SteadyTime last_request;
    };

    std::map<ClientName, Activity> seen_;
};

}  // namespace penumbra::cluster
