#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kube/plan/prices.h"
#include "kube/plan/sizing.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

/// Everything that `penumbra plan` is told, options and files together.
struct PlanInputs {
    Workload workload;
    std::int64_t current_nodes = 0;  ///< 0: not said
    std::string current_type;
    double current_volume_gb = 0;   ///< network volume per node today
    std::int64_t target_nodes = 0;  ///< claimed; 0: only what the inputs give
    std::string target_type;
    std::optional<double> flat_rate;  ///< per node-hour, whatever the type
    double move_months = 2;
    std::int64_t proxy_nodes = 2;
    std::string proxy_type;                                 ///< empty: m5.2xlarge, or the like in other clouds
    std::optional<double> licence_per_vcpu;                 ///< a year, from a quote
    std::optional<double> support_current, support_target;  ///< a year
    std::optional<Range> row_bytes;                         ///< of a write, for traffic between zones
    std::optional<double> claim_current_cost, claim_target_cost;
    std::int64_t claim_current_nodes = 0, claim_target_nodes = 0;
    std::string today;               ///< YYYY-MM-DD, for the age of the prices
    std::vector<std::string> notes;  ///< what the files that were read are worth saying about
};

/// One way to pay for machines.
struct Basis {
    std::string id;  ///< on_demand, reserved, flat
    std::string name;
    std::string remark;
};

/// One line of money. Nothing where there is no number to be had.
struct CostLine {
    std::string what;
    std::optional<Range> current;
    std::optional<Range> target;
    std::string how;
};

/// A year's costs on one basis.
struct Costs {
    Basis basis;
    std::vector<CostLine> lines;
    std::optional<Range> current, target;  ///< sums of what is priced
    std::optional<Range> saving;           ///< a year, of what is priced
    std::optional<Range> saving_share;
    std::optional<Range> move;  ///< once, for running both
    std::optional<Range> payback_months;
    bool complete = true;                      ///< false: a line has no price
    bool current_complete = true;              ///< false: today costs more than is counted
    bool target_complete = true;               ///< false: ScyllaDB costs more than is counted, so no saving is sure
    std::optional<Range> licence_break_even;  ///< per vCPU and year: a licence above it costs more than is saved
};

struct Candidate {
    Sizing sizing;
    std::optional<Range> yearly;  ///< on demand, machines alone
};

/// Does the claim that the user came with follow from anything?
struct ClaimCase {
    std::string name;
    double current = 0;
    double target = 0;
    std::int64_t target_nodes = 0;
    bool reproduces = false;  ///< both numbers are the claimed ones, to a percent
};

struct ClaimCheck {
    bool has_money = false;
    double current_cost = 0, target_cost = 0;
    std::int64_t current_nodes = 0, target_nodes = 0;
    std::optional<double> implied_current_rate, implied_target_rate;
    std::vector<ClaimCase> cases;
    std::vector<std::string> conclusions;
};

struct NodesVerdict {
    std::int64_t nodes = 0;
    std::string type;  ///< empty if none is given and the inputs choose none; `capacity` is then unknown
    Support support = Support::no_inputs;
    std::string why;
    Capacity capacity;
};

struct Plan {
    PlanInputs inputs;
    Prices prices;
    std::vector<Candidate> candidates;
    std::optional<InstanceType> current_type, target_type;
    std::optional<Range> target_nodes;  ///< that the costs are for
    bool target_nodes_claimed = false;  ///< they are a claim, not a result
    std::vector<NodesVerdict> verdicts;
    std::vector<Costs> costs;
    std::optional<ClaimCheck> claim;
    std::vector<std::string> licence;
    bool licence_free_at_low_end = false;
    std::vector<std::string> caveats;
};

Result<Plan> make_plan(PlanInputs inputs, Prices prices);

/// Of each family of types the size that costs least, and the type that the money is for.
std::vector<Candidate> best_of_families(const Plan& plan);

/// "3 nodes of i3.2xlarge: contradicted"
std::string title_of(const NodesVerdict& verdict);
/// A sentence on what the nodes carry. Empty without a type.
std::string capacity_text(const Plan& plan, const NodesVerdict& verdict);

std::string plan_text(const Plan& plan);
Node plan_json(const Plan& plan);
std::string plan_html(const Plan& plan);

}  // namespace penumbra::kube
