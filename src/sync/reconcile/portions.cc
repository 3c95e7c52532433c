#include "sync/reconcile/portions.h"

#include <algorithm>
#include <map>
#include <memory>
#include <random>

namespace penumbra::sync {

void add_portions(ShapePtr shape, const std::vector<TokenRange>& ranges, const WorkOptions& options,
                  const routing::Scope& scope, Plan& plan) {
    const auto& table = shape->table();
    std::map<decltype(Portion::tenant), std::vector<TokenRange>> finished;
    for (const auto& done : options.done) {
        if (done.keyspace == table.keyspace && done.table == table.name) finished[done.tenant].push_back(done.range);
    }
    for (auto& entry : finished) std::sort(entry.second.begin(), entry.second.end());
    const auto is_done = [&](const Portion& portion) {
        // The ring may have been cut otherwise when the earlier run made its portions: contained is enough. Only the
        // two neighbours are checked, so a split inside nested checkpoints may be copied again.
        const auto& done = finished[portion.tenant];
        const auto next = std::lower_bound(done.begin(), done.end(), portion.range);
        return (next != done.end() && next->contains(portion.range)) ||
               (next != done.begin() && std::prev(next)->contains(portion.range));
    };
    const auto add = [&](Portion portion) {
        ++plan.total;
        if (!is_done(portion)) plan.items.push_back({shape, std::move(portion)});
    };
    if (shape->tenants_are_partitions()) {
        for (const auto& tenant : scope.tenants) add({table.keyspace, table.name, {}, tenant});
        return;
    }
    for (const auto& range : ranges) add({table.keyspace, table.name, range, {}});
}

void shuffle(Plan& plan) {
    // Neighbouring ranges have the same replicas: in ring order a few nodes would have all the work at a time.
    std::mt19937 order(20260101);
    std::ranges::shuffle(plan.items, order);
}

namespace {

struct Lanes {
    Plan plan;
    std::function<Task<Status>(const Plan::Item&)> portion;
    std::size_t next = 0;
    bool failed = false;
};

Task<Status> portion_lane(Work* work, std::shared_ptr<Lanes> lanes) {
    while (lanes->next < lanes->plan.items.size() && !lanes->failed) {
        if (work->stop.requested()) co_return fail(Errc::cancelled, "stopped");
        const auto& item = lanes->plan.items[lanes->next++];
        auto task = lanes->portion(item);
        auto done = co_await std::move(task);
        if (!done) {
            lanes->failed = true;
            co_return done;
        }
    }
    co_return ok();
}

}  // namespace

Task<Status> run_plan(Work* work, Plan plan, std::function<Task<Status>(const Plan::Item&)> portion) {
    auto lanes = std::make_shared<Lanes>();
    lanes->plan = std::move(plan);
    lanes->portion = std::move(portion);
    std::vector<Task<Status>> tasks;
    for (std::size_t i = 0; i < std::min(std::max<std::size_t>(work->options.parallelism, 1), lanes->plan.items.size());
         ++i)
        tasks.push_back(portion_lane(work, lanes));
    auto results = co_await when_all(std::move(tasks));
    for (auto& result : results) {
        if (!result) co_return std::move(result);
    }
    co_return ok();
}

}  // namespace penumbra::sync
