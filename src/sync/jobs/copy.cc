#include "sync/jobs/copy.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "cql/types/token.h"
#include "sync/jobs/job_run.h"
#include "sync/jobs/job_shards.h"
#include "sync/reconcile/compare.h"
#include "sync/reconcile/element_expiry.h"
#include "sync/reconcile/row_markers.h"
#include "sync/rows/row_writes.h"
#include "sync/rows/schema_check.h"

namespace penumbra::sync {

struct Copy::State {
    State(Pair p, WorkOptions o) : pair(std::move(p)), options(std::move(o)) {
        options.note = &note;
        // The next copy must read rejected rows again, so checkpoints end at the first rejection.
        options.finished = [this, finished = std::move(options.finished)](const Portion& portion) {
            if (finished && !has_rejected) finished(portion);
        };
    }
    Pair pair;
    WorkOptions options;
    WaitNote note;
    ProgressMeter meter;
    std::atomic<bool> has_rejected{false};
    const Clock& clock = Shard::here().clock();

    Task<Status> portion(PortionWork* on, Plan::Item item, std::vector<Work::Unread>* unread);
    /// Until there is no table that was not looked at.
    Task<Status> all_tables(Work* work, JobShards* shards, Permits* at_work);
    /// Rows with lists or counters go into `wholes`, which are not written here.
    static Task<Status> write_page(Work* work, ShapePtr shape, std::vector<RowItem> rows,
                                   std::shared_ptr<std::vector<RowItem>> wholes);
    /// Tables that were not in an earlier plan.
    Result<Plan> plan(Work& work, std::set<std::string>& known) const;
};

Copy::Copy(Pair pair, WorkOptions options) : state_(std::make_unique<State>(std::move(pair), std::move(options))) {}
Copy::~Copy() = default;

Progress Copy::snapshot() const {
    auto progress = state_->meter.snapshot(state_->clock.now());
    progress.waits = state_->note.text();
    return progress;
}

Task<Result<Report>> Copy::run(StopSignal& stop) {
    auto& state = *state_;
    Work work(state.pair, state.options, stop);
    auto known = co_await work.know_schemas();
    CO_TRY(std::move(known));
    const auto from = work.pair.from.schema();
    const auto to = work.pair.to.schema();
    const auto problems = check_schema(*from, *to, work.pair.scope, work.pair.tenant_column, Derived::ignored);
    if (!problems.empty())
        co_return fail(Errc::conflict, fmt::format("the schemas do not agree: {}", fmt::join(problems, "; ")));

    // Requests that began before the scope was shadowed have ended when it says so; what they wrote we then read.
    auto settled = co_await work.settle();
    CO_TRY(std::move(settled));
    Permits at_work(1);
    JobShards shards(work, at_work, Seconds(5), Fix::repair,
                     [&state](PortionWork* on, Plan::Item item, std::vector<Work::Unread>* unread) {
                         return state.portion(on, std::move(item), unread);
                     });
    state.meter.start(state.clock.now());
    co_await shards.start();
    auto done = co_await state.all_tables(&work, &shards, &at_work);
    co_await shards.end();
    CO_TRY(std::move(done));
    state.meter.end(state.clock.now());
    co_return std::move(work.report);
}

Task<Status> Copy::State::all_tables(Work* work, JobShards* shards, Permits* at_work) {
    JobRun job(*work, meter, *at_work, [shards](Plan::Item item, std::vector<Work::Unread>* unread) {
        return shards->run(std::move(item), unread);
    });
    std::set<std::string> planned_tables;
    for (;;) {
        // Tables that were made meanwhile are of the scope too.
        auto planned = plan(*work, planned_tables);
        CO_TRY(auto next, std::move(planned));
        if (next.total == 0) co_return ok();
        meter.plan(next.total, next.total - next.items.size());
        auto done = co_await job.run(std::move(next));
        CO_TRY(std::move(done));
    }
}

Result<Plan> Copy::State::plan(Work& work, std::set<std::string>& known) const {
    Plan plan;
    const auto from = work.pair.from.schema();
    const auto to = work.pair.to.schema();
    const auto ranges = split_ring(work.pair.from.ring(), work.options.splits);
    for (const auto* table : tables_in_scope(*from, work.pair.scope, work.pair.tenant_column)) {
        const auto* other = to->table(table->keyspace, table->name);
        // Made a moment ago: every write to it has reached both clusters, or is owed.
        if (other == nullptr) continue;
        if (!known.insert(table->cql_name()).second) continue;
        TRY(auto shape, TableShape::make(*table, *other, work.pair.scope, work.pair.tenant_column));
        add_portions(shape, ranges, work.options, work.pair.scope, plan);
    }
    shuffle(plan);
    return plan;
}

Task<Status> Copy::State::portion(PortionWork* on, Plan::Item item, std::vector<Work::Unread>* unread) {
    auto* work = &on->work;
    auto tokens = item.portion.range;
    auto& table = meter.table(item.shape->cql_name());
    Bytes partition;
    if (!item.portion.tenant.empty()) {
        auto of_tenant = item.shape->partition_of_tenant(item.portion.tenant);
        CO_TRY(partition, std::move(of_tenant));
        tokens = TokenRange::of(cql::murmur3_token(partition));
    }
    const auto open = [&](Requester& cluster, ElementTimes times) {
        return partition.empty()
                   ? RowStream::over_range(item.shape, cluster, times, tokens, work->options.page_size)
                   : RowStream::over_partition(item.shape, cluster, times, partition, work->options.page_size);
    };
    auto stream = open(work->from, work->from_times);
    bool may_have_restored = false;
    for (;;) {
        const auto read_at = work->wall_micros();
        // Nothing within waits for more than a cluster: orders to resync wait for it.
        auto passage = work->carries(*item.shape, tokens);
        auto filled = co_await stream.fill();
        CO_TRY(const bool more, std::move(filled));
        if (!more) break;
        auto rows = stream.take_all();
        const auto count =
            static_cast<std::uint64_t>(std::ranges::count_if(rows, [](const auto& row) { return !row.key.is_static; }));
        std::vector<RowRef> refs;
        refs.reserve(rows.size());
        for (auto& row : rows) refs.push_back({&row.key, &row.image});
        auto dated = co_await find_element_expiries(work, item.shape, std::move(refs));
        CO_TRY(const auto expiry_source, std::move(dated));
        auto wholes = std::make_shared<std::vector<RowItem>>();
        auto written = co_await write_page(work, item.shape, std::move(rows), wholes);
        CO_TRY(std::move(written));
        passage = {};
        may_have_restored |= work->outlived_tombstones(*item.shape, read_at);
        // These are read anew, under a hold.
        auto brought = co_await on->equalizer.bring_wholes(item.shape, std::move(*wholes), expiry_source);
        CO_TRY(std::move(brought));
        work->report.rows += count;
        meter.rows(table, count);
        co_await on->pace.take(count, &work->stop);
    }
    if (work->report.refused > 0) has_rejected = true;
    for (const auto& hole : stream.holes()) unread->push_back({work->pair.primary, hole});
    if (!may_have_restored || !unread->empty()) co_return ok();
    // A Work of its own keeps these rows out of the copy's counts.
    Work again(work->pair, work->options, work->stop);
    Equalizer equalizer(again, Seconds(5), Fix::repair);
    auto primary = open(again.from, again.from_times);
    auto shadow = open(again.to, again.to_times);
    const DiffLimits limits;
    auto compared = co_await compare_streams(&again, &equalizer, item.shape, std::move(primary), std::move(shadow),
                                             limits, &on->pace, nullptr, unread);
    co_return compared;
}

Task<Status> Copy::State::write_page(Work* work, ShapePtr shape, std::vector<RowItem> rows,
                                     std::shared_ptr<std::vector<RowItem>> wholes) {
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    const WriteTimes times{work->wall_seconds(), work->pair.unknown_timestamp, {}};
    auto& report = work->report;
    std::vector<RowKey> bare;
    std::vector<const CellImage*> cells;
    InsertTexts inserts;
    writes->reserve(rows.size());
    for (auto& row : rows) {
        report.cells += row.image.wholes.size();
        if (row.image == RowImage{}) {
            bare.push_back(std::move(row.key));
            continue;
        }
        const auto add = [&](Write write, bool is_last) {
            is_last &= row.image.wholes.empty();
            writes->push_back({shape, is_last ? std::move(row.key) : row.key, std::move(write)});
        };
        const auto count = row.image.cells.size();
        if (auto insert = plan_one_insert(*shape, row.key, row.image.cells, times, inserts)) {
            report.cells += count;
            add(std::move(*insert), true);
        } else if (!shape->table().is_counter) {
            cells.clear();
            std::optional<std::size_t> untimed;
            for (const auto& cell : row.image.cells) {
                cells.push_back(&cell);
                if (cell.is_element && !cell.written && untimed != cell.column) {
                    untimed = cell.column;
                    ++report.collections_without_times;
                }
            }
            auto row_times = times;
            row_times.key_only_expires = last_list_expiry(row.image);
            auto plan = plan_writes(*shape, row.key, cells, Marker::as_before, row_times);
            report.cells += plan.cells;
            report.expired += plan.expired;
            for (auto& write : plan.writes) add(std::move(write), &write == &plan.writes.back());
        }
        if (!row.image.wholes.empty()) wholes->push_back(std::move(row));
    }
    auto written = co_await work->to.write_all(std::move(writes), Requester::Together::yes);
    CO_TRY(std::move(written));
    RowMarkers markers(*work);
    auto begun = co_await markers.begin(std::move(shape), std::move(bare));
    co_return begun;
}

}  // namespace penumbra::sync
