#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "control/model/workflow.h"
#include "control/readiness/remembering_probe.h"
#include "control/readiness/user_gate.h"
#include "proxy/stats/usage.h"

namespace penumbra::control {

/// Whether a server's error names a guardrail or a limit that its settings have.
bool is_about_limit(std::string_view error);

/// The part of statements_ready about consistency levels that the current primary can reach, and the next one cannot.
GateResult levels_gate(routing::Side side, const ClusterProbe& next, const ClusterProbe& current,
                       const std::vector<proxy::Demand>& demands);

/// The part of statements_ready that follows from the settings of the next primary. Cassandra's guardrails spare
/// superusers, so the shadow's responses to Penumbra's own user do not show them. Control shard.
class Guardrails {
  public:
    Guardrails(routing::Side side, RememberingProbe& next, ClusterProbe& current)
        : side_(side), next_(next), current_(current) {}

    /// Closed if a setting refuses what a user has demanded. It also takes the refusals out of `used` whose limit has
    /// been removed or raised. `users` must have judged the same users.
    Task<GateResult> judge(proxy::Usage::Snapshot* used, const UserGate* users, Deadline by);
    /// Grows when judge() reads a changed guardrail or feature flag, and every ten minutes if it cannot read them.
    std::uint64_t version() const { return version_; }

  private:
    /// The limit behind a refusal, as it was first read after that refusal.
    struct Cause {
        SteadyTime refused_at;
        SteadyTime judged_at;
        ServerSettings limit;
    };

    Task<Status> refresh(Deadline by);
    bool is_lifted(const proxy::Incident& incident);
    Task<std::vector<std::string>> refusals_of(const proxy::Usage::Snapshot* used, const UserGate* users, Deadline by);

    const routing::Side side_;
    RememberingProbe& next_;
    ClusterProbe& current_;
    ServerSettings settings_;
    std::uint64_t version_ = 0;
    SteadyTime version_at_;
    std::optional<SteadyTime> read_at_;                ///< `settings_` is of this time or later
    std::unordered_map<std::uint64_t, Cause> causes_;  ///< by Incident::key()
};

}  // namespace penumbra::control
