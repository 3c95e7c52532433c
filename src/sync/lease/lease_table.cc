#include "sync/lease/lease_table.h"

#include <algorithm>
#include <random>
#include <utility>

#include "sync/evidence/recent_writes.h"
#include "sync/reconcile/element_expiry.h"

namespace penumbra::sync {

namespace {

/// A member may write for this long after an answer at most.
constexpr Nanos kLongestValidity = Seconds(1);
constexpr Nanos kFirstPoll = Millis(5), kLongestPoll = Millis(100), kIdlePoll = Seconds(2);
constexpr Nanos kRest = Seconds(1);

std::uint64_t random_lessor_id() {
    std::random_device random;
    return (std::uint64_t{random()} << 32U) | random();
}

LeasedJob job_of(std::uint64_t id, const Lessor::Request& request) {
    const auto& pair = request.work->pair;
    return {id,
            request.reads,
            pair.scope_id,
            pair.scope,
            pair.tenant_column.text(),
            pair.primary,
            pair.unknown_timestamp,
            request.work->options.evidence.probes_ttls,
            request.work->options.every_replica};
}

LeasedSplit split_of(std::uint64_t job, const Lessor::Request& request) {
    const auto& split = *request.split;
    const auto& table = split.shape->table();
    const auto& evidence = request.work->options.evidence;
    return {job,
            table.keyspace,
            table.name,
            digest_of(*split.shape),
            split.range,
            split.partitions,
            split.last_rows,
            split.method,
            evidence.ttl_rules->find(table.keyspace, table.name),
            may_have_element_ttls(*evidence.observations, table),
            request.writes_in_flight,
            request.page_rows};
}

/// A member reports no keys, so a scan has to list its key-only rows.
void take_observations(const Work& work, const cql::Table& table, const std::vector<LeaseReport::Observed>& observed) {
    using Kind = Observation::Kind;
    const auto& evidence = work.options.evidence;
    bool has_key_only_rows = false;
    for (const auto& one : observed) {
        has_key_only_rows |= one.kind == Kind::key_only_rows;
        if (one.kind == Kind::key_only_rows) continue;
        const bool is_of_table = one.kind == Kind::collection_ttl || one.kind == Kind::marker_ttl;
        const auto scope = is_of_table ? routing::kDefaultScope : work.pair.scope_id;
        evidence.observations->add({one.kind, table.keyspace, table.name, {}, scope}, one.at);
    }
    if (!has_key_only_rows || table.is_counter) return;
    evidence.observations->add({Kind::key_only_rows, table.keyspace, table.name}, work.wall_micros());
    // Only a copy has no WorkOptions::newer_since.
    if (!work.options.newer_since || work.options.is_preloaded) {
        const auto guessed = Observation::guessed_markers_on(routing::other(work.pair.primary));
        evidence.observations->add({guessed, table.keyspace, table.name, {}, work.pair.scope_id}, work.wall_micros());
    }
    evidence.key_only_rows->set_unlisted(work.pair.scope_id, {table.keyspace, table.name}, work.wall_micros());
}

}  // namespace

class LeaseTable::JobLessor final : public Lessor {
  public:
    explicit JobLessor(LeaseTable& table) : table_(table), job_(++table.last_id_) { table.jobs_.insert(job_); }
    ~JobLessor() override { table_.jobs_.erase(job_); }

    std::size_t members() const override { return table_.count_ready(); }
    Task<Result> run(Request request) override { return table_.run(job_, std::move(request)); }

  private:
    LeaseTable& table_;
    const std::uint64_t job_;
};

LeaseTable::LeaseTable(Options options) : options_(std::move(options)), lessor_(random_lessor_id()) {}

std::shared_ptr<Lessor> LeaseTable::new_lessor() {
    return std::make_shared<JobLessor>(*this);
}

std::size_t LeaseTable::count_ready() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(members_, [](const auto& one) { return one.second.takes_leases(); }));
}

Task<void> LeaseTable::stop() {
    gate_.close();
    stop_.request();
    for (const auto& [id, member] : members_) member.changed.notify();
    co_await gate_.drained();
}

Task<Lessor::Result> LeaseTable::run(std::uint64_t job, Lessor::Request request) {
    const auto load = [](const auto& one) { return std::pair(!one.second.takes_leases(), one.second.leases.size()); };
    auto& member = std::ranges::min_element(members_, {}, load)->second;
    Lease lease{std::move(request), job, ++last_id_};
    auto& stop = lease.request.work->stop;
    member.leases.emplace(lease.id, &lease);
    for (const auto& budget : lease.request.work->options.budgets) ++leases_of_budget_[budget.get()];
    member.has_news = true;
    member.changed.notify();
    co_await lease.ended.wait(0, Deadline::never(), &stop);
    if (!lease.result && lease.is_offered) {
        lease.is_revoked = member.has_news = true;
        member.changed.notify();
        co_await lease.ended.wait(0, Deadline::in(Shard::here().clock(), kLongestValidity), nullptr);
    }
    if (!lease.result) lose(member, lease);
    co_return std::move(*lease.result);
}

Task<void> LeaseTable::watch_members() {
    while (!stop_.requested()) {
        const auto seen = options_.members_changed->version();
        const auto listed = co_await options_.members();
        for (auto& [id, member] : members_) member.is_listed = std::ranges::count(listed, id) > 0;
        for (const auto id : listed) {
            const auto [entry, is_new] = members_.try_emplace(id);
            entry->second.id = id;
            if (is_new) gate_.spawn(serve(&entry->second));
        }
        ready_members_ = count_ready();
        co_await options_.members_changed->wait(seen, Deadline::never(), &stop_);
    }
}

Task<void> LeaseTable::keep_lock(RangeLock::Guard lock, Nanos time) {
    const auto held = std::move(lock);
    co_await sleep(time, &stop_);  // until no write of the lost member can arrive
}

Task<void> LeaseTable::serve(Member* member) {
    for (auto pause = kFirstPoll; !stop_.requested(); pause = std::min(2 * pause, kLongestPoll)) {
        if (std::exchange(member->has_news, false)) pause = kFirstPoll;
        if (member->is_listed || !member->leases.empty()) {
            auto order = next_order(*member);
            const auto round = order.round;
            auto report = co_await options_.call(member->id, std::move(order));
            if (report) {
                take(*member, round, std::move(report).value());
            } else {
                if (!member->leases.empty())
                    log_.warn("a proxy has stopped answering; its token ranges are read again",
                              {kv("ranges", member->leases.size()), kv("error", report.error())});
                member->is_ready = false;
                member->jobs.clear();
                while (!member->leases.empty()) lose(*member, *member->leases.begin()->second);
            }
        }
        ready_members_ = count_ready();
        if (!member->has_news && !stop_.requested())
            co_await member->changed.wait(member->leases.empty() ? kIdlePoll : pause);
    }
}

LeaseOrder LeaseTable::next_order(Member& member) {
    LeaseOrder order{lessor_, ++last_id_, member.echo, Nanos(0), {}, {}, {}};
    // The member answered before `echo_at`, so its leases end before this process can lose the lead.
    if (const auto left = options_.lead_left(); left > Nanos(0))
        order.valid_for = std::min(Shard::here().clock().now() - member.echo_at + left, kLongestValidity);
    std::erase_if(member.jobs, [this](auto job) { return !jobs_.contains(job); });
    for (const auto& [id, lease] : member.leases) {
        const auto& request = lease->request;
        auto& entry = order.leases.emplace_back();
        entry.id = id;
        entry.is_revoked = lease->is_revoked;
        set_pace(*lease, entry);
        if (member.jobs.insert(lease->job).second) order.new_jobs.push_back(job_of(lease->job, request));
        if (!std::exchange(lease->is_offered, true)) entry.split = split_of(lease->job, request);
        if (request.reads == Reads::primary)
            lease->locks.emplace_back(order.round,
                                      request.work->lock_range(*request.split->shape, request.split->range));
    }
    order.jobs.assign(member.jobs.begin(), member.jobs.end());
    return order;
}

/// The leases of a budget divide its rate evenly. They also pause while it is in debt, as after reads of this process.
void LeaseTable::set_pace(const Lease& lease, LeaseOrder::Lease& entry) const {
    entry.is_paused = lease.request.budget->is_blocked();
    for (const auto& budget : lease.request.work->options.budgets) {
        const auto limit = [leases = leases_of_budget_.at(budget.get())](std::uint64_t& own, std::uint64_t rate) {
            const auto share = std::max<std::uint64_t>(rate / leases, 1);
            if (rate != 0) own = own == 0 ? share : std::min(own, share);
        };
        limit(entry.rows_per_second, budget->rows_per_second());
        limit(entry.bytes_per_second, budget->bytes_per_second());
        entry.is_paused |= budget->is_blocked();
    }
}

void LeaseTable::take(Member& member, std::uint64_t round, LeaseReport report) {
    member.echo = round;
    member.echo_at = Shard::here().clock().now();
    member.is_ready = report.is_ready;
    for (const auto side : routing::kSides) {
        const auto& recorded = report.requests[static_cast<std::size_t>(side)];
        options_.pacer->record(side, recorded.took, recorded.requests);
    }
    std::vector<Lease*> missing;
    for (const auto& [id, lease] : member.leases) {
        if (lease->is_offered && std::ranges::count(report.leases, id, &LeaseReport::Lease::id) == 0)
            missing.push_back(lease);
    }
    // The member has restarted, or has heard nothing for too long.
    if (!missing.empty()) member.jobs.clear();
    for (auto* lease : missing) lose(member, *lease);
    for (auto& told : report.leases) {
        const auto found = member.leases.find(told.id);
        if (found == member.leases.end()) continue;
        auto& lease = *found->second;
        take_progress(lease, told);
        if (!told.result) continue;
        if (told.result->state == Lessor::Result::State::failed && !lease.is_revoked) {
            member.rests_until = Shard::here().now() + kRest;
            member.jobs.clear();
        }
        end(member, lease, std::move(*told.result));
    }
}

void LeaseTable::take_progress(Lease& lease, const LeaseReport::Lease& told) {
    const auto& request = lease.request;
    while (!lease.locks.empty() && lease.locks.front().first < told.settled_round) lease.locks.pop_front();
    const auto before = std::exchange(lease.read, told.read);
    const auto charge = [&](ReadBudget& budget) {
        for (const auto side : routing::kSides) {
            const auto at = static_cast<std::size_t>(side);
            if (told.read.bytes[at] > before.bytes[at] || told.read.rows[at] > before.rows[at])
                budget.count(side, told.read.rows[at] - before.rows[at], told.read.bytes[at] - before.bytes[at]);
            budget.count_link(side, told.read.link_bytes[at] - before.link_bytes[at]);
        }
    };
    charge(*request.budget);
    for (const auto& budget : request.work->options.budgets) charge(*budget);
    const auto& table = request.split->shape->table();
    take_observations(*request.work, table, told.observed);
    // The leader does not learn which partitions a member has copied.
    if (auto* recent = request.work->options.evidence.recent_writes; recent && request.reads == Reads::primary) {
        const WrittenRow whole{table.keyspace, table.name, {}};
        recent->note(request.work->pair.scope_id, {&whole, 1});
    }
    request.progress->count(told.rows - std::exchange(lease.rows, told.rows));
    if (told.last) request.progress->set(*told.last);
}

void LeaseTable::lose(Member& member, Lease& lease) {
    if (!lease.locks.empty()) {
        const auto& pair = lease.request.work->pair;
        const auto& split = *lease.request.split;
        const auto now = Shard::here().now();
        const auto last_arrival = now + kLongestValidity + options_.request_life;
        // The lock holds up the resyncs of this leader. The follow-up also reaches the gates and the next leader.
        if (!gate_.is_closed()) gate_.spawn(keep_lock(std::move(lease.locks.front().second), last_arrival - now));
        OwedResync range{split.shape->table().keyspace, split.shape->table().name, {}};
        range.range = split.range;
        auto& follow_ups = *options_.follow_ups;
        const auto terms = follow_ups.terms(std::max(last_arrival - now - follow_ups.window(), Nanos(0)));
        follow_ups.append(routing::other(pair.primary), pair.scope_id, terms, range);
    }
    end(member, lease, {});
}

void LeaseTable::end(Member& member, Lease& lease, Lessor::Result result) {
    member.leases.erase(lease.id);
    for (const auto& budget : lease.request.work->options.budgets) {
        if (--leases_of_budget_[budget.get()] == 0) leases_of_budget_.erase(budget.get());
    }
    lease.locks.clear();
    lease.result = std::move(result);
    lease.ended.notify();
}

}  // namespace penumbra::sync
