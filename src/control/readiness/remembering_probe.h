#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "control/readiness/cluster_probe.h"
#include "runtime/shard.h"

namespace penumbra::control {

/// Repeats a cluster's answers until forget(), so that the judgements of many migrations share their logins, PREPAREs
/// and reads. Of errors it keeps only a *denial*, where Penumbra's user may not ask. Control shard.
class RememberingProbe final : public ClusterProbe {
  public:
    explicit RememberingProbe(ClusterProbe& cluster) : cluster_(cluster) {}

    /// Later calls get only the answers to requests that begin after this one.
    void forget() {
        answers_ = std::make_shared<Answers>();
        since_ = Shard::here().clock().now();
    }
    /// No answer is older than this.
    SteadyTime since() const { return since_; }
    /// How many requests got no verdict, and the error of the last one. A denial counts only as that.
    std::uint64_t failures() const { return failures_; }
    std::uint64_t denials() const { return denials_; }
    const Error& last_failure() const { return last_failure_; }

    cql::SchemaPtr schema() const override { return cluster_.schema(); }
    std::string own_user() const override { return cluster_.own_user(); }
    std::string local_datacenter() const override { return cluster_.local_datacenter(); }
    bool is_slow() const override { return cluster_.is_slow(); }
    std::string for_operator(const std::string& statement) const override { return cluster_.for_operator(statement); }
    Task<Result<LoginProbe>> log_in(cluster::LoginPtr login, Deadline by) override;
    Task<Result<LoginProbe>> look_up(std::string user, Deadline by) override;
    Task<Result<RoleCatalog>> access(std::vector<cluster::LoginPtr> users, Deadline by) override;
    Task<Result<Preparation>> prepare(std::string text, Deadline by) override;
    Task<std::vector<NodeBuilds>> builds(Derived kind, Deadline by) override;
    Task<Result<ServerSettings>> settings(Deadline by) override;
    Task<Result<TimeZones>> time_zones(Deadline by) override;

  private:
    struct Answers {
        std::map<cluster::Login, Result<LoginProbe>> logins;
        std::map<std::string, Result<LoginProbe>> users;
        std::map<std::size_t, Result<RoleCatalog>> roles;  ///< by the number of users, which may add to a catalog
        std::map<std::string, Result<Preparation>> statements;
        std::map<Derived, std::vector<NodeBuilds>> builds;
        std::map<bool, Result<ServerSettings>> settings;  ///< one entry
        std::map<bool, Result<TimeZones>> time_zones;     ///< one entry
    };

    /// Runs `asking` only if the answer is not known.
    template <class Key, class Value>
    Task<Result<Value>> recall(std::map<Key, Result<Value>> Answers::* kind, Key key, Task<Result<Value>> asking);

    ClusterProbe& cluster_;
    std::shared_ptr<Answers> answers_ = std::make_shared<Answers>();
    SteadyTime since_ = SteadyTime::min();
    std::uint64_t failures_ = 0;
    std::uint64_t denials_ = 0;
    Error last_failure_;
};

}  // namespace penumbra::control
