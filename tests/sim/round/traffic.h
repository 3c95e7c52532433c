#pragma once

#include <deque>
#include <thread>
#include <vector>

#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

/// The application's clients. Each sends a few requests beside a step.
class Traffic {
  public:
    explicit Traffic(World& world);
    Traffic(const Traffic&) = delete;
    Traffic& operator=(const Traffic&) = delete;
    ~Traffic() { finish(); }

    void start(Dice& dice);
    /// Waits until no request is in flight.
    void finish();

  private:
    std::size_t proxies_;
    std::deque<Session> sessions_;
    std::vector<std::thread> threads_;
};

}  // namespace penumbra::sim::rounds
