#pragma once

#include <map>
#include <vector>

#include "sim/round/background_checker.h"
#include "sim/round/excuses.h"
#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

/// Judges Penumbra by what the simulated clusters hold. It reports to the world's history.
class Checkers {
  public:
    /// Observes the background reads and writes of both clusters from now on.
    explicit Checkers(World& world);

    /// Runs every check. No request of the application may be in flight.
    void check();
    /// Runs the checks of the processes and of the answers.
    void check_without_view();

  private:
    /// A background write that made a partition wrong on one cluster.
    struct Damage {
        const Partition* partition;
        routing::Side side;
        std::string text;
    };

    void observe(routing::Side side, const Change& change);
    void observe_allowed(routing::Side side, std::string_view user, std::string_view statement);
    void check_processes();
    void check_answers();
    /// The entry of excuses.toml that allows this error, or nothing.
    std::string_view excuse_of_error(const Suspicion& suspicion);
    bool kept_authority(const Partition& partition) const;
    void check_authorities();
    void check_shadows();
    bool is_left_to_search(const MigrationView& migration, const Partition& partition) const;
    void check_replicas(routing::Side shadow, const Partition& partition);
    void check_times(const Partition& partition);
    void check_cold_table(const MigrationView& migration);

    World& world_;
    Excuses excuses_;
    BackgroundChecker background_;
    View previous_view_;
    std::map<std::string, std::uint64_t> served_epochs_;  ///< the last one in which each migration was served
    std::vector<Damage> damages_;
    std::map<const Partition*, Nanos> written_at_;  ///< of the last background write that changed it
};

}  // namespace penumbra::sim::rounds
