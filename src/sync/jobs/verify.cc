#include "sync/jobs/verify.h"

#include "sync/jobs/job_run.h"
#include "sync/jobs/job_shards.h"
#include "sync/reconcile/compare.h"
#include "sync/rows/schema_check.h"

namespace penumbra::sync {

struct Verify::State {
    State(Pair p, VerifyOptions o) : pair(std::move(p)), options(std::move(o)) { options.work.note = &note; }
    Pair pair;
    VerifyOptions options;
    WaitNote note;
    ProgressMeter meter;
    const Clock& clock = Shard::here().clock();

    static Task<Status> portion(PortionWork* on, DiffLimits limits, ProgressMeter* meter, Plan::Item item,
                                std::vector<Work::Unread>* unread);
};

Verify::Verify(Pair pair, VerifyOptions options)
    : state_(std::make_unique<State>(std::move(pair), std::move(options))) {}
Verify::~Verify() = default;

Progress Verify::snapshot() const {
    auto progress = state_->meter.snapshot(state_->clock.now());
    progress.waits = state_->note.text();
    return progress;
}

Task<Result<Report>> Verify::run(StopSignal& stop) {
    auto& state = *state_;
    Work work(state.pair, state.options.work, stop);
    auto known = co_await work.know_schemas();
    CO_TRY(std::move(known));
    const auto from = work.pair.from.schema();
    const auto to = work.pair.to.schema();
    for (auto& problem : check_schema(*from, *to, work.pair.scope, work.pair.tenant_column)) {
        ++work.report.differences;
        Difference sample;
        sample.kind = DifferenceKind::schema;
        (work.pair.primary == routing::Side::source ? sample.target : sample.source) = std::move(problem);
        work.report.add_sample(std::move(sample));
    }

    Plan plan;
    const auto ranges = split_ring(work.pair.from.ring(), work.options.splits);
    for (const auto* table : tables_in_scope(*from, work.pair.scope, work.pair.tenant_column)) {
        const auto* other = to->table(table->keyspace, table->name);
        if (other == nullptr) continue;  // counted above, as are other keys and tenants that are no values
        auto shape = TableShape::make(*table, *other, work.pair.scope, work.pair.tenant_column);
        if (shape) add_portions(shape.value(), ranges, work.options, work.pair.scope, plan);
    }
    shuffle(plan);

    Permits at_work(1);
    const DiffLimits limits{0, state.options.expiry_tolerance.count()};
    JobShards shards(work, at_work, state.options.expiry_tolerance,
                     state.options.repair == Repair::yes ? Fix::repair : Fix::report,
                     [limits, meter = &state.meter](PortionWork* on, Plan::Item item,
                                                    std::vector<Work::Unread>* unread) {
                         return State::portion(on, limits, meter, std::move(item), unread);
                     });
    JobRun job(work, state.meter, at_work, [&shards](Plan::Item item, std::vector<Work::Unread>* unread) {
        return shards.run(std::move(item), unread);
    });
    state.meter.start(state.clock.now());
    state.meter.plan(plan.total, plan.total - plan.items.size());
    co_await shards.start();
    auto done = co_await job.run(std::move(plan));
    co_await shards.end();
    CO_TRY(std::move(done));
    state.meter.end(state.clock.now());
    co_return std::move(work.report);
}

Task<Status> Verify::State::portion(PortionWork* on, DiffLimits limits, ProgressMeter* meter, Plan::Item item,
                                    std::vector<Work::Unread>* unread) {
    auto* work = &on->work;
    auto* equalizer = &on->equalizer;
    auto* pace = &on->pace;
    const auto page = work->options.page_size;
    if (!item.portion.tenant.empty()) {
        auto of_tenant = item.shape->partition_of_tenant(item.portion.tenant);
        CO_TRY(auto partition, std::move(of_tenant));
        auto primary = RowStream::over_partition(item.shape, work->from, work->from_times, partition, page);
        auto shadow = RowStream::over_partition(item.shape, work->to, work->to_times, partition, page);
        auto compared = co_await compare_streams(work, equalizer, item.shape, std::move(primary), std::move(shadow),
                                                 limits, pace, meter, unread);
        co_return compared;
    }
    auto primary = RowStream::over_range(item.shape, work->from, work->from_times, item.portion.range, page);
    auto shadow = RowStream::over_range(item.shape, work->to, work->to_times, item.portion.range, page);
    auto compared = co_await compare_streams(work, equalizer, item.shape, std::move(primary), std::move(shadow), limits,
                                             pace, meter, unread);
    co_return compared;
}

}  // namespace penumbra::sync
