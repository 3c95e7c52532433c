#pragma once

#include <functional>
#include <string>

#include <boost/json/value.hpp>

#include "sim/round/checkers.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

/// Runs a command, which must succeed.
void succeed(World& world, const Words& words);
/// Every row of the partition gets new values.
void fill(World& world, Partition& partition);

/// One story that a test tells step by step, with the checkers of a round. Each migration has the name of its tenant:
/// acme, birch or cedar.
class Scenario {
  public:
    /// Plays `story` in a child process, since simulations would share the program's static variables. The tables have
    /// every kind of column, and `features` adds to that.
    static void play(Words features, const std::function<void(Scenario&)>& story);

    World& world() { return world_; }
    Deployment& deployment() { return world_.deployment; }

    /// Creates the tenant's migration, and takes it to the phase.
    void begin(const std::string& tenant, routing::Phase phase);
    /// Sends writes of every kind. All must succeed.
    void write(const std::string& tenant);
    Partition& partition(const std::string& tenant, Columns columns = Columns::plain);
    /// Reads all of the tenant's rows, and runs the checkers.
    void expect_nothing_lost(const std::string& tenant);
    /// Reads all rows and views, and runs the checkers. A read may fail.
    void expect_right_or_refused();
    /// Switches or reverses at the first moment at which the gates allow it.
    void change_primary(const std::string& tenant);

    /// Penumbra's present view.
    MigrationView migration(const std::string& tenant);
    boost::json::value get(const std::string& path);
    /// The value of a sample of the preferred proxy's /metrics, such as `penumbra_fleet_leader`.
    std::optional<double> metric(const std::string& sample);

    /// Waits until one proxy has the workflow. The operator and the application use it from then on.
    Deployment::Proxy& leader();
    /// The operator and the application turn to this proxy, or to another one.
    void use(const Deployment::Proxy& proxy);
    void avoid(const Deployment::Proxy& proxy);
    /// Changes the links between all proxies and a cluster.
    void set_links(routing::Side side, void (*change)(Host proxy, Host node));

    /// Throws if the condition does not become true in time.
    static void await(const std::string& what, Nanos within, const std::function<bool()>& condition);

  private:
    Scenario(const Features& features, History& history);

    Dice dice_{1};
    World world_;
    Checkers checkers_;
};

}  // namespace penumbra::sim::rounds
