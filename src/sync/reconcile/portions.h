#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "sync/reconcile/work.h"

namespace penumbra::sync {

/// What a run works on: the tables of a scope and their portions.
struct Plan {
    struct Item {
        ShapePtr shape;
        Portion portion;
    };
    std::vector<Item> items;  ///< without those already done, in an order that spreads over the ring
    std::uint64_t total = 0;  ///< with those already done
};
/// One table's portions, appended to `plan`. `ranges`: the primary's.
void add_portions(ShapePtr shape, const std::vector<TokenRange>& ranges, const WorkOptions& options,
                  const routing::Scope& scope, Plan& plan);
void shuffle(Plan& plan);

/// Runs `portion` for each item, some at once; the first failure ends the run. Of a job see JobRun.
Task<Status> run_plan(Work* work, Plan plan, std::function<Task<Status>(const Plan::Item&)> portion);

}  // namespace penumbra::sync
