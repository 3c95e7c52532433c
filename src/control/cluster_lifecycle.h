#pragma once

#include "control/failover/health_monitor.h"
#include "control/model/expectation.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

class Coordinator;

struct ClusterOrder {
    routing::Side cluster = routing::Side::source;
    bool dry_run = false;
    bool force = false;
    std::string reason = {};
    std::string by = {};
    Expectation expectation = std::nullopt;
};

struct ClusterReport {
    std::vector<std::string> migrations;
    std::vector<std::string> notes;
    std::vector<std::string> obstacles = {};  ///< why the command requires --force
    Situations situations = {};               ///< The rows outside migrations have the name "*".
};

/// Adopts a rebuilt cluster, retires a lost one, and brings shadows back in step. Lives on the control shard.
class ClusterLifecycle {
  public:
    /// `changes` is the turnstile of the coordinator's commands.
    ClusterLifecycle(Coordinator& coordinator, Book& book, Jobs& jobs, Turnstile& changes)
        : coordinator_(coordinator), book_(book), jobs_(jobs), changes_(changes) {}

    /// Can be repeated after an error or a restart.
    Task<Result<ClusterReport>> adopt(ClusterOrder order);
    Task<Result<ClusterReport>> retire(ClusterOrder order);
    /// Starts the jobs by which Penumbra regains proof: see Health::starts_next_job. Returns when it has more to do if
    /// nothing changes.
    Task<Deadline> poll();
    /// Stores the names and nodes of the clusters, and the end of a rebuild. False if it has to try again.
    Task<bool> see_clusters();
    /// Such a job gives way to an operator's.
    bool has_started(const JobRecord& job) const {
        return started_.contains(job.scope) && started_.at(job.scope).id == job.id;
    }

  private:
    /// The names of the migrations for which the cluster has that role.
    std::vector<std::string> with_primary(routing::Side side) const;
    std::vector<std::string> with_shadow(routing::Side side) const;
    /// Names the copied rows that only the retired cluster could end.
    std::vector<std::string> lifetime_notes(routing::Side retired) const;
    /// Adds the rows that clients would no longer find on a cluster that is rebuilt.
    void add_lost_rows(routing::Side rebuilt, ClusterReport& report) const;
    /// Adds the closed gates of the changes of phase that a retirement makes.
    Task<void> add_closed_gates(routing::Side retired, ClusterReport* report);
    /// Stores the command in the audit log, awaits `work`, and stores its outcome.
    Task<Status> audited(const ClusterOrder* order, std::string command, Task<Status> work);
    /// What adopt() and retire() do after their checks. `hosts` are those of a cluster that has replaced the old one.
    Task<Status> accept_cluster(routing::Side side, std::vector<std::string> hosts, ClusterReport* report);
    Task<Status> leave_cluster(const ClusterOrder* order, ClusterReport* report);
    Task<Status> replace(routing::Side side, std::vector<std::string> hosts);
    /// Also wakes those who wait for a change of the clusters.
    Task<Status> store(routing::Side side, ClusterRecord record);

    Coordinator& coordinator_;
    Book& book_;
    Jobs& jobs_;
    Turnstile& changes_;
    Turnstile commands_;
    std::map<routing::ScopeId, JobRecord> started_;
    Log log_{"control"};
    LogLimit start_failures_{Seconds(30)};
};

}  // namespace penumbra::control
