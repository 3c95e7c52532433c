#include "sync/lease/lease_runner.h"

#include <algorithm>
#include <mutex>
#include <set>
#include <utility>

#include "routing/router.h"
#include "sync/jobs/copy.h"
#include "sync/jobs/verify.h"

namespace penumbra::sync {

namespace {

/// The leader reads each of them by itself. Past this number its own pass over the range is cheaper.
constexpr std::size_t kMaxLeftPartitions = 128;
/// The leader waits out a longer outage itself, and tells the operator why.
constexpr Nanos kLongestWait = Seconds(2);
constexpr Nanos kLeaderSilence = Seconds(10);

}  // namespace

/// Any shard.
struct LeaseRunner::Job {
    explicit Job(LeasedJob given) : terms(std::move(given)) {}

    /// A scope can have thousands of tenants, so each shape is made once.
    Result<ShapePtr> shape_of(const Pair& pair, const LeasedSplit& split) {
        const std::lock_guard lock(mutex);
        if (const auto known = shapes.find(split.digest); known != shapes.end()) return known->second;
        const auto from = pair.from.schema();
        const auto to = pair.to.schema();
        const auto* table = from ? from->table(split.keyspace, split.table) : nullptr;
        const auto* other = to ? to->table(split.keyspace, split.table) : nullptr;
        if (table == nullptr || other == nullptr) return fail(Errc::not_found, "a cluster lacks the table");
        TRY(auto shape, TableShape::make(*table, *other, terms.scope, pair.tenant_column));
        if (digest_of(*shape) != split.digest) return fail(Errc::conflict, "the leader has another schema");
        return shapes[split.digest] = std::move(shape);
    }

    const LeasedJob terms;
    const std::shared_ptr<ProbeBudget> probes = std::make_shared<ProbeBudget>();
    std::mutex mutex;
    std::map<Bytes, ShapePtr> shapes;
};

struct LeaseRunner::Lease {
    LeasedSplit split;
    std::shared_ptr<Job> job;
    Worker* worker = nullptr;

    // For both shards.
    std::shared_ptr<std::atomic<SteadyTime>> valid_until = std::make_shared<std::atomic<SteadyTime>>();
    std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>();
    Evidence evidence;
    RangeLock pages;
    SplitProgress progress;
    WaitNote note;
    std::atomic<bool> has_left_rows{false};

    StopSignal stop;  ///< of the worker's shard

    // Of the runner's shard.
    SteadyTime offered_at;
    bool is_started = false;
    bool is_revoked = false;
    std::optional<SteadyTime> waits_since;
    std::deque<std::pair<std::uint64_t, std::uint64_t>> tickets;  ///< the next one of `pages`, by round
    std::uint64_t settled_round = 0;
    std::optional<Lessor::Result> result;
    bool is_result_reported = false;
};

LeaseRunner::LeaseRunner(Options options) : options_(std::move(options)) {
    for (auto* shard : options_.shards) workers_.push_back({shard});
}

void LeaseRunner::decline() {
    gate_.close();
    stop_.request();
    for (const auto& [id, lease] : leases_) revoke(lease);
}

Task<void> LeaseRunner::await_return(Deadline by) {
    const auto is_reported = [this] {
        return std::ranges::all_of(leases_, [](const auto& one) { return one.second->is_result_reported; });
    };
    co_await ordered_.wait_until(by, is_reported);
}

Task<void> LeaseRunner::stop() {
    decline();
    co_await gate_.drained();
    for (auto& worker : workers_) {
        const auto close = [&worker] {
            worker.sessions = {};
            return Unit{};
        };
        co_await call_on(*worker.shard, close);
    }
}

Task<void> LeaseRunner::watch_leader() {
    const auto has_work = [this] { return !jobs_.empty() || !leases_.empty(); };
    while (!stop_.requested()) {
        co_await ordered_.wait_until(Deadline::never(), has_work, &stop_);
        const auto left = answered_at_ + kLeaderSilence - options_.clock();
        if (left > Nanos(0)) {
            co_await sleep(left, &stop_);  // until the leader counts as silent
        } else {
            revoke_all();
        }
    }
}

void LeaseRunner::revoke(const LeasePtr& lease) {
    lease->valid_until->store({});
    if (std::exchange(lease->is_revoked, true) || lease->result) return;
    lease->worker->shard->post([lease] { lease->stop.request(); });
}

void LeaseRunner::revoke_all() {
    for (const auto& [id, lease] : std::exchange(leases_, {})) revoke(lease);
    jobs_.clear();
}

Result<LeaseReport> LeaseRunner::carry_out(LeaseOrder order) {
    if (std::exchange(lessor_, order.lessor) != order.lessor) {
        revoke_all();
        round_ = 0;
    }
    if (order.round <= round_) return fail(Errc::conflict, "a later order has overtaken this one");
    const auto valid_until = order.echo == round_ ? answered_at_ + order.valid_for : SteadyTime{};
    round_ = order.round;
    answered_at_ = options_.clock();

    std::erase_if(jobs_, [&](const auto& job) { return std::ranges::count(order.jobs, job.first) == 0; });
    for (auto& job : order.new_jobs) {
        const auto id = job.id;
        jobs_[id] = std::make_shared<Job>(std::move(job));
    }
    std::erase_if(leases_, [&](const auto& one) {
        const bool is_listed = std::ranges::count(order.leases, one.first, &LeaseOrder::Lease::id) > 0;
        if (!is_listed) revoke(one.second);
        return !is_listed;
    });
    LeaseReport report;
    const auto router = options_.router();
    for (auto& entry : order.leases) {
        if (entry.split) begin(entry.id, std::move(*entry.split));
        const auto found = leases_.find(entry.id);
        if (found == leases_.end()) continue;
        const auto& lease = found->second;
        lease->evidence.guard->set_router(router);
        lease->budget->set_limits(entry.rows_per_second, entry.bytes_per_second);
        lease->budget->set_paused(entry.is_paused);
        if (entry.is_revoked) revoke(lease);
        if (!lease->is_revoked) lease->valid_until->store(valid_until);
        lease->evidence.guard->changed().notify();
        if (!lease->is_started && !lease->result) start_if_routed(lease, *router);
        report.leases.push_back(report_of(entry.id, lease, order.round));
    }
    ordered_.notify();
    report.is_ready = !gate_.is_closed() && options_.reaches_both_clusters();
    for (const auto side : routing::kSides) report.requests[static_cast<std::size_t>(side)] = pacer_->take(side);
    return report;
}

void LeaseRunner::begin(std::uint64_t id, LeasedSplit split) {
    const auto& lease = leases_[id] = std::make_shared<Lease>();
    const auto job = jobs_.find(split.job);
    if (job == jobs_.end() || gate_.is_closed()) {
        lease->result.emplace();
        return;
    }
    lease->job = job->second;
    lease->worker = &*std::ranges::min_element(workers_, {}, &Worker::leases);
    auto& evidence = lease->evidence;
    evidence.guard = std::make_shared<WriteGuard>(WriteGuard::Options{
        .has_lease = [until = lease->valid_until, clock = options_.clock] { return clock() < until->load(); }});
    evidence.clusters_changed = options_.clusters_changed;
    evidence.probes_ttls = job->second->terms.probes_ttls;
    if (split.ttl_rule) evidence.ttl_rules->set({*split.ttl_rule});
    if (split.has_collection_ttl)
        evidence.observations->add({Observation::Kind::collection_ttl, split.keyspace, split.table}, 0);
    lease->split = std::move(split);
    lease->offered_at = answered_at_;
}

/// A job often starts milliseconds after a change of phase, which a member may not have read yet.
void LeaseRunner::start_if_routed(const LeasePtr& lease, const routing::Router& router) {
    const auto& job = lease->job->terms;
    const auto phase = router.of_scope(job.scope_id).route.phase;
    if (lease->is_revoked || answered_at_ > lease->offered_at + kLongestWait) {
        lease->result.emplace();
    } else if (routing::is_shadowed(phase) && routing::primary_of(phase) == job.primary) {
        lease->is_started = true;
        gate_.spawn(run(lease));
    }
}

LeaseReport::Lease LeaseRunner::report_of(std::uint64_t id, const LeasePtr& lease, std::uint64_t round) {
    if (lease->note.text().empty()) {
        lease->waits_since.reset();
    } else if (answered_at_ > lease->waits_since.emplace(lease->waits_since.value_or(answered_at_)) + kLongestWait) {
        revoke(lease);
    }
    auto& tickets = lease->tickets;
    tickets.emplace_back(round, lease->pages.next_ticket());
    for (const auto oldest = lease->pages.oldest_ticket(); !tickets.empty() && tickets.front().second <= oldest;
         tickets.pop_front())
        lease->settled_round = tickets.front().first;

    LeaseReport::Lease told;
    told.id = id;
    told.settled_round = lease->settled_round;
    // The position comes first: rows that are left and facts that are observed before it are known by then.
    told.last = lease->progress.position().last;
    if (lease->has_left_rows) told.last.reset();
    told.rows = lease->progress.rows;
    told.read = lease->budget->counts();
    for (const auto& [observation, at] : lease->evidence.observations->all()) {
        // The leader's own observation has no time.
        if (observation.kind != Observation::Kind::collection_ttl || at != 0)
            told.observed.push_back({observation.kind, at});
    }
    told.result = lease->result;
    lease->is_result_reported = lease->result.has_value();
    return told;
}

Task<void> LeaseRunner::run(LeasePtr lease) {
    std::move_only_function<Task<Lessor::Result>()> task = [this, lease] { return run_here(lease); };
    ++lease->worker->leases;
    auto result = co_await run_on<Lessor::Result>(*lease->worker->shard, std::move(task));
    --lease->worker->leases;
    if (result.state == Lessor::Result::State::done) rows_ += result.report.rows;
    lease->result = std::move(result);
}

Task<Lessor::Result> LeaseRunner::run_here(LeasePtr lease) {
    using State = Lessor::Result::State;
    auto& worker = *lease->worker;
    const auto& job = lease->job->terms;
    const auto& leased = lease->split;
    if (!worker.write_bytes) worker.write_bytes = std::make_shared<Permits>(RowWriter::kMaxWriteBytes);
    const auto session = [&](routing::Side side) -> cluster::Session& {
        auto& one = worker.sessions[static_cast<std::size_t>(side)];
        if (!one) one = options_.open_session(side);
        return *one;
    };
    const auto failed = [&](const Error& why) {
        log_.debug("a leased token range goes back to the leader",
                   {kv("table", leased.keyspace + "." + leased.table), kv("error", why)});
        return Lessor::Result();
    };
    auto columns = routing::TenantColumns::parse(job.tenant_columns);
    if (!columns) co_return failed(columns.error());
    // Only the shape needs the scope, and only the leader holds clients.
    NoTraffic no_traffic;
    Pair pair{
        session(job.primary), session(routing::other(job.primary)), no_traffic,  lease->pages,         job.scope_id,
        routing::Scope(),     std::move(columns).value(),           job.primary, job.unknown_timestamp};
    auto shape = lease->job->shape_of(pair, leased);
    if (!shape) co_return failed(shape.error());

    WorkOptions options;
    options.budgets = {lease->budget};
    options.probes = lease->job->probes;
    options.pacer = pacer_;
    options.writes_in_flight = leased.writes_in_flight;
    options.write_bytes = worker.write_bytes;
    options.note = &lease->note;
    options.evidence = lease->evidence;
    options.every_replica = job.every_replica;
    Work work(std::move(pair), std::move(options), lease->stop);
    Split split{std::move(shape).value(), leased.range, leased.partitions, leased.last_rows};
    split.method = leased.method;
    const auto& name = split.shape->cql_name();
    work.from.page_rows(name) = work.to.page_rows(name) = leased.page_rows;

    std::set<PartitionKey> left;
    LeaveRow leave = [&left, &lease](const RowKey& key) -> Status {
        lease->has_left_rows = true;
        left.insert({key.token, key.partition});
        if (left.size() > kMaxLeftPartitions) return fail(Errc::overloaded, "too many rows need the leader");
        return ok();
    };
    SplitRun run(work, split, &lease->progress);
    auto handling = (job.reads == Reads::primary ? copy_leased_split : verify_leased_split)(&run, std::move(leave));
    const auto handled = co_await std::move(handling);
    if (left.size() > kMaxLeftPartitions) co_return Lessor::Result{State::too_many_left};
    if (!handled) co_return failed(handled.error());
    // The leader tries again, and names what a cluster refuses or cannot read.
    if (!run.unread.empty() || !work.report.is_clean() || work.report.quorum_reads > 0)
        co_return Lessor::Result{State::too_many_left};
    co_return Lessor::Result{
        State::done, std::move(work.report), {left.begin(), left.end()}, work.from.page_rows(name)};
}

}  // namespace penumbra::sync
