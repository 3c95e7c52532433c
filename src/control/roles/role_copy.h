#pragma once

#include <array>
#include <map>
#include <string>
#include <vector>

#include "control/roles/role_plan.h"
#include "routing/phase.h"

namespace penumbra::cluster {
class Cluster;
}

namespace penumbra::control {

/// It contains no hash.
struct RoleReport {
    struct Step {
        std::string statement;
        std::string error;  ///< empty: done, or not tried in a dry run
    };
    std::vector<Step> steps;
    std::vector<std::string> manual;
    std::vector<std::string> notes;
};

/// `penumbra roles diff` and `penumbra roles copy`. Control shard.
class RoleCopy {
  public:
    using Names = std::map<std::string, std::string>;
    struct Request {
        routing::Side to = routing::Side::target;
        bool dry_run = true;
        bool overwrites_passwords = false;
        /// The operator has named no side, and `to` has taken everything over. Nothing is copied.
        bool needs_side = false;
    };

    /// Both by Side. `names`: what the login map calls users on that cluster.
    RoleCopy(std::array<cluster::Cluster*, 2> clusters, std::array<Names, 2> names)
        : clusters_(clusters), names_(std::move(names)) {}

    void set_names(std::array<Names, 2> names) { names_ = std::move(names); }

    /// A refused statement does not stop the others. The copy can be repeated.
    Task<Result<RoleReport>> run(Request request) const;

  private:
    Task<Result<RoleCatalog>> read(routing::Side side) const;

    std::array<cluster::Cluster*, 2> clusters_;
    std::array<Names, 2> names_;
};

}  // namespace penumbra::control
