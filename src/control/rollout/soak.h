#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "control/rollout/rollout.h"

namespace penumbra::control {

/// Watches one wave after its last switch. In a fleet, the counters of followers arrive up to a second
/// late. Control shard.
class Soak {
  public:
    /// A p99 of fewer answers says nothing.
    static constexpr std::uint64_t kFewestAnswers = 100;

    struct Trouble {
        std::string what;
        bool exceeds_budget = false;
    };

    Soak(Coordinator& coordinator, Rollout& rollout, const RolloutTiming& timing)
        : coordinator_(coordinator), rollout_(rollout), timing_(timing) {}

    /// Before the switch: notes the members whose applications cause refusals anyway. Theirs do not count.
    Task<void> note_refusals();
    /// The first call takes the counts that later calls compare with.
    Task<std::optional<Trouble>> poll();

  private:
    struct GateHistory {
        bool was_open = false;
        std::optional<SteadyTime> closed_since;
    };

    Task<std::vector<proxy::ScopeOutcomes>> outcomes();
    std::string over_budget(const std::vector<proxy::ScopeOutcomes>& now) const;
    /// Empty if all is well.
    Task<std::string> check_member(std::string name);

    Coordinator& coordinator_;
    Rollout& rollout_;
    const RolloutTiming& timing_;
    std::vector<proxy::ScopeOutcomes> at_start_;  ///< by member
    std::map<std::pair<std::string, MoveGate>, GateHistory> gates_;
    SteadyTime check_members_at_;
};

}  // namespace penumbra::control
