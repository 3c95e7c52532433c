#pragma once

#include <array>
#include <functional>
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
        cluster::AcceptedUsers adopted = {};  ///< these three: see RolePlanOptions
        bool is_primary = false;
        bool keeps_dropped = false;
        /// The report names a foreign role that is in the way. Otherwise that is Errc::conflict, also in a dry run.
        bool is_diff = false;
    };
    /// What the gate users_ready knows.
    struct Knowledge {
        RoleLedger* ledger;
        std::function<Task<Status>()> refresh;  ///< reads both clusters, tries the known passwords and updates `ledger`
        std::function<OwnPart(const RoleCatalog& source, const RoleCatalog& target, const cluster::AcceptedUsers&)>
            own_part;
    };

    /// Both by Side. `names`: what the login map calls users on that cluster.
    RoleCopy(std::array<cluster::Cluster*, 2> clusters, std::array<Names, 2> names, Knowledge known)
        : clusters_(clusters), names_(std::move(names)), known_(std::move(known)) {}

    void set_names(std::array<Names, 2> names) { names_ = std::move(names); }

    /// A refused statement does not stop the others. The copy can be repeated.
    Task<Result<RoleReport>> run(Request request) const;

  private:
    Task<Result<RoleCatalog>> read(routing::Side side) const;
    Task<Result<RolePlan>> prepare(const Request* request) const;
    Task<Result<RoleReport>> adopt_without_source(const Request* request) const;
    void claim(const std::string& role) const;

    std::array<cluster::Cluster*, 2> clusters_;
    std::array<Names, 2> names_;
    const Knowledge known_;
};

}  // namespace penumbra::control
