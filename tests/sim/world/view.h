#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "routing/phase.h"
#include "routing/scope.h"
#include "sim/world/deployment.h"

namespace penumbra::sim::rounds {

/// A row that a verify found different, as its report names it.
struct DifferenceView {
    std::string table;
    std::string key;
    std::optional<int> whole_row;  ///< its id, if only one cluster has the row
    std::string text;
    bool is_newer_on_shadow = false;
};

struct JobView {
    std::string migration;
    std::string kind;
    bool is_running = false;
    std::vector<DifferenceView> differences;

    static std::optional<JobView> fetch(Deployment& deployment, std::uint64_t id);
    /// Jobs are numbered from 1. Empty if the admin API does not answer.
    static std::optional<std::uint64_t> last_id(Deployment& deployment);
};

struct MigrationView {
    std::string name;
    Words tenants;  ///< in lower case
    Words left_out_tenants;
    std::vector<routing::TablePattern> allowed;
    std::vector<routing::TablePattern> denied;
    bool is_rest = false;
    bool is_standby = false;
    routing::Phase phase = routing::Phase::source_only;
    std::uint64_t epoch = 0;
    std::string shadow_since;
    std::string sync;  ///< health.sync
    std::string next_command;
    bool is_primary_suspect = false;
    std::string unknown_ttls;       ///< the detail of the gate ttls_known, if it is closed for a failover
    std::string unknown_lifetimes;  ///< the detail of the gate lifetimes_over for a failover, and the notes
    std::string overdue_expiry;     ///< health.overdue_expiry
    bool is_served = true;
    std::uint64_t pending = 0;
    std::uint64_t rejected = 0;
    std::uint64_t at_risk_listed = 0;
    bool has_switched = false;
    bool has_job = false;
    bool is_job_paused = false;
    bool is_copied = false;
    bool has_unfinished_verify = false;

    routing::Side primary() const { return routing::primary_of(phase); }
    bool is_shadowed() const { return routing::is_shadowed(phase); }
    /// Whether the shadow has every acknowledged write, so that it needs no journal to take over.
    bool survives_site_loss() const { return routing::waits_for_shadow(phase) && sync == "in_step" && pending == 0; }
    bool is_unconfirmed() const { return next_command.find("--to PHASE") != std::string::npos; }
    bool has_scope_of(const MigrationView& other) const {
        return std::tie(tenants, allowed, denied, is_rest) ==
               std::tie(other.tenants, other.allowed, other.denied, other.is_rest);
    }
    bool names_table(std::string_view keyspace, std::string_view table) const;
};

struct RolloutView {
    std::string id;
    std::string state;
};

/// What Penumbra says about itself at one moment.
struct View {
    std::vector<MigrationView> migrations;
    std::vector<RolloutView> rollouts;
    std::array<std::string, 2> cluster_states;  ///< by Side
    std::string leader;                         ///< the host's address, in a fleet
    std::uint64_t term = 0;                     ///< grows with each change of leader
    std::uint64_t pending = 0;
    std::uint64_t rejected = 0;
    Nanos oldest_pending{};

    /// Empty if the admin API does not answer.
    static std::optional<View> fetch(Deployment& deployment);

    const std::string& state_of(routing::Side side) const { return cluster_states[static_cast<std::size_t>(side)]; }
    bool are_both_up() const { return cluster_states[0] == "up" && cluster_states[1] == "up"; }
    bool has_running_rollout() const;
    const MigrationView* find(std::string_view name) const;
    /// The migration that has these rows by the manual, or null. `tenant` is empty in a table without tenants.
    const MigrationView* owner_of(std::string_view keyspace, std::string_view table, std::string_view tenant) const;
};

}  // namespace penumbra::sim::rounds
