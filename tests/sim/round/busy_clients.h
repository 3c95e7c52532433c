#pragma once

#include <atomic>
#include <thread>
#include <vector>

#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

/// The clients of a round that is never quiet. They use a table of their own, so they excuse no error of the others.
class BusyClients {
  public:
    /// Starts the clients of the round's features. They run until the destructor.
    explicit BusyClients(World& world);
    BusyClients(const BusyClients&) = delete;
    BusyClients& operator=(const BusyClients&) = delete;
    ~BusyClients();

  private:
    /// Sends the statement for each tenant, with periods, from `delay` on. {} stands for a row.
    void start(const std::string& figure, const std::string& statement, Nanos period, Nanos delay = {});

    World& world_;
    std::atomic<bool> is_stopped_ = false;
    std::vector<std::thread> threads_;
};

}  // namespace penumbra::sim::rounds
