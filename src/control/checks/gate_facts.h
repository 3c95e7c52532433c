#pragma once

#include <vector>

#include "control/cluster_lifecycle.h"
#include "control/coordinator_options.h"
#include "control/failover/health_monitor.h"
#include "control/model/lifetimes.h"
#include "control/model/workflow.h"
#include "control/monitors/client_watch.h"
#include "control/monitors/restart_watch.h"
#include "control/route_publisher.h"
#include "control/schema_adjuster.h"

namespace penumbra::control {

/// Collects from the clusters, the journal and the jobs what the gates decide on. Lives on the control shard.
class GateFacts {
  public:
    /// What keeps the proof up to date.
    struct Proof {
        RestartWatch& restarts;
        LossWatch& losses;
        TableWatch& tables;
        const ClusterLifecycle& lifecycle;
        ClientWatch& clients;
    };

    GateFacts(const CoordinatorOptions& options, const Surroundings& surroundings, const Book& book, Jobs& jobs,
              const HealthMonitor& health, const SchemaAdjuster& adjuster, const EndedRows& ended_rows,
              const RoutePublisher& routes, Proof proof)
        : options_(options),
          surroundings_(surroundings),
          book_(book),
          jobs_(jobs),
          health_(health),
          adjuster_(adjuster),
          ended_rows_(ended_rows),
          routes_(routes),
          proof_(proof) {}

    /// Asks the clusters first, so the facts include what their answers have changed in the Book.
    Task<Facts> gather(Migration migration, Move move);
    /// The same. If every gate is then open for a change of the primary, it also samples the shadow.
    Task<Facts> gather_and_sample(Migration migration, Move move, sync::SampleSize size);
    /// The facts about the clusters alone: whether they answer, and their clocks. It loads a schema that has changed.
    Task<Facts> ask_clusters();
    /// ttls_known, lifetimes_over, and the part of clocks_agree that is about cells. They ask no cluster.
    std::vector<GateResult> evidence_gates(const Migration& migration, const Tables& tables, routing::Side next_primary,
                                           const sync::Observations::Seen& seen) const;
    /// ttls_known alone.
    GateResult ttls_on(const Migration& migration, routing::Side next_primary) const;
    /// lifetimes_over, if only that cluster were left. It requires only its schema.
    GateResult lifetimes_on(const Migration& migration, routing::Side survivor) const;
    Task<std::vector<GateResult>> decide_readiness(routing::Side next_primary, Tables tables, bool both_answer);
    ClientWatch& clients() const { return proof_.clients; }

  private:
    Task<std::vector<GateResult>> decide_data_gates(Migration migration, Move move, std::string source_problem);

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    const Book& book_;
    Jobs& jobs_;
    const HealthMonitor& health_;
    const SchemaAdjuster& adjuster_;
    const EndedRows& ended_rows_;
    const RoutePublisher& routes_;
    const Proof proof_;
};

}  // namespace penumbra::control
