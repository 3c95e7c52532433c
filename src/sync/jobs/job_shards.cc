#include "sync/jobs/job_shards.h"

#include <algorithm>
#include <utility>

namespace penumbra::sync {

namespace {

/// How long a job that has ended may still wait for its watcher.
constexpr Nanos kLook = Millis(50);

Pair with_sessions(const Pair& pair, const Helper& helper) {
    return {*helper.from, *helper.to,         pair.traffic, pair.transit,          pair.scope_id,
            pair.scope,   pair.tenant_column, pair.primary, pair.unknown_timestamp};
}

Pace pace_of(const WorkOptions& options, std::size_t shards, Permits* at_work) {
    return Pace(options.rows_per_second, at_work, options.live.get(), shards);
}

}  // namespace

/// Made, used and destroyed on its shard.
struct JobShards::Remote {
    Remote(Pair pair, WorkOptions options, Seconds tolerance, Fix fix, std::size_t shards)
        : work(std::move(pair), std::move(options), stop),
          on(work, tolerance, fix, pace_of(work.options, shards, nullptr)) {}

    StopSignal stop;
    Work work;
    PortionWork on;
};

JobShards::JobShards(Work& work, Permits& at_work, Seconds tolerance, Fix fix, Portion portion)
    : work_(work),
      tolerance_(tolerance),
      fix_(fix),
      portion_(std::move(portion)),
      own_(work, tolerance, fix, pace_of(work.options, work.options.helpers.size() + 1, &at_work)) {
    members_.resize(1);
}

JobShards::~JobShards() = default;

Task<void> JobShards::start() {
    const auto helpers = work_.options.helpers;
    if (helpers.empty()) co_return;
    auto options = work_.options;
    options.helpers.clear();
    options.done.clear();
    options.finished = {};
    for (const auto& helper : helpers) {
        auto make = [pair = with_sessions(work_.pair, helper), options, tolerance = tolerance_, fix = fix_,
                     shards = helpers.size() + 1]() mutable {
            return std::make_unique<Remote>(std::move(pair), std::move(options), tolerance, fix, shards);
        };
        auto made = co_await call_on(*helper.shard, std::move(make));
        members_.push_back({helper.shard, std::move(made)});
    }
    gate_.spawn(pass_on_stop(this));
}

Task<void> JobShards::pass_on_stop(JobShards* self) {
    while (!self->is_over_ && !self->work_.stop.requested()) co_await sleep(kLook, &self->work_.stop);
    for (const auto& member : self->members_) {
        if (member.remote) member.shard->post([remote = member.remote.get()] { remote->stop.request(); });
    }
}

Task<Status> JobShards::run(Plan::Item item, std::vector<Work::Unread>* unread) {
    auto& member = *std::ranges::min_element(members_, {}, &Member::at_work);
    ++member.at_work;
    Status done = ok();
    if (!member.remote) {
        auto here = portion_(&own_, std::move(item), unread);
        done = co_await std::move(here);
    } else {
        UniqueFunction<Task<Status>()> there = [portion = &portion_, on = &member.remote->on, item = std::move(item),
                                                unread]() mutable { return (*portion)(on, std::move(item), unread); };
        auto worked = co_await run_on<Status>(*member.shard, std::move(there));
        done = std::move(worked);
    }
    --member.at_work;
    co_return done;
}

Task<void> JobShards::end() {
    is_over_ = true;
    gate_.close();
    co_await gate_.drained();
    for (auto& member : members_) {
        if (!member.remote) continue;
        auto take = [remote = std::move(member.remote)]() mutable {
            auto report = std::move(remote->work.report);
            remote.reset();
            return report;
        };
        auto report = co_await call_on(*member.shard, std::move(take));
        work_.report.add(std::move(report));
    }
}

}  // namespace penumbra::sync
