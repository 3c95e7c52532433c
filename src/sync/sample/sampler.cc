#include "sync/sample/sampler.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <utility>

#include "base/inject.h"
#include "sync/rows/schema_check.h"
#include "sync/sample/table_sample.h"

namespace penumbra::sync {

namespace {

/// Points of the ring. A loss of nodes affects all tables alike, so many tables can share them.
struct PointBudget {
    std::size_t of_table;
    std::size_t of_all;
    std::size_t at_most = of_all;  ///< of all, so that each table gets kRangePoints
};

/// So many find each lost range of 1 % of the ring.
constexpr std::size_t kRangePoints = 128;

constexpr PointBudget budget_of(SampleSize size) {
    switch (size) {
        case SampleSize::thin:
            return {2, 128};
        case SampleSize::regular:
        case SampleSize::of_wave:
            return {kRangePoints, 2048};
        case SampleSize::dense:
            return {1024, 4096, 16'384};
    }
    return {};
}

/// If the budget gives each table fewer, so many of the largest get kRangePoints besides. They have most of the rows.
constexpr std::size_t kLargestTables = 32;
/// They are read one after the other.
constexpr std::size_t kMostRowsOfPartition = 16;
/// The gaps that the points of several samples leave are up to 1.9 times as wide as even ones.
constexpr double kSpreadRangePoints = 190;

/// Whether both clusters lose the table soon. A server refuses reads of a table before it reports the DROP.
Task<bool> is_being_dropped(const SampleContext* context, SampleReads* reads, Extent::TableName name) {
    const auto is_gone = [&] {
        return std::ranges::all_of(routing::kSides, [&](routing::Side side) {
            const auto schema = context->clusters.of(side).schema();
            return schema && schema->table(name.first, name.second) == nullptr;
        });
    };
    const auto by = Deadline::in(Shard::here().clock(), reads->options.request_timeout);
    co_return co_await context->evidence.clusters_changed->wait_until(by, is_gone, &reads->stop);
}

}  // namespace

Sampler::Sampler(SampleContext context, SamplerOptions options)
    : context_(std::move(context)),
      options_(std::move(options)),
      verify_(context_, options_.verify, [this](WatchedScopes scopes) {
          return tables_of(*new_pass(std::move(scopes), SampleSize::regular, false));
      }) {
    options_.sample_budget->set_limits(kRowsPerSecond, 0);
}

void Sampler::start() {
    if (!INJECT("sync.never_sample")) gate_.spawn(keep_sampling());
    verify_.start(gate_);
}

Task<Unit> Sampler::stop() {
    gate_.close();
    stop_.request();
    for (auto* pass : running_) pass->request();
    verify_.request_stop();
    co_await gate_.drained();
    co_return Unit{};
}

void Sampler::warn(std::string_view what, const Error& error) {
    // Status reports an outage.
    if (error.code == Errc::cancelled || error.code == Errc::unavailable) return;
    log_.limited(failures_, Shard::here().now()).warn(what, {kv("error", error)});
}

Task<void> Sampler::report_truncation(const SamplePass* pass, Extent::TableName name, routing::Side primary) {
    const auto millis_on = [&](routing::Side side) {
        return truncations_[static_cast<std::size_t>(side)].of(context_.clusters.of(side), name.first, name.second);
    };
    const auto millis = millis_on(routing::other(primary));
    const auto is_on_shadow_alone = [&] { return millis >= millis_on(primary) + kOneTruncate; };
    if (!is_on_shadow_alone()) co_return;
    std::set<routing::ScopeId> scopes;
    pass->router->table(name.first, name.second).for_each([&](const routing::Route& route) {
        if (routing::primary_of(route.phase) == primary && pass->scopes.contains(route.scope))
            scopes.insert(route.scope);
    });
    if (scopes.empty()) co_return;
    // The nodes that were read so far may all be newer than the TRUNCATE.
    if (auto& asked_for = all_asked_for_[static_cast<std::size_t>(primary)]; asked_for < millis) {
        co_await truncations_[static_cast<std::size_t>(primary)].ask_all_nodes(context_.clusters.of(primary));
        asked_for = std::max(asked_for, millis);
        if (!is_on_shadow_alone()) co_return;
    }
    Finding finding{Finding::Finder::sample, {scopes.begin(), scopes.end()}, primary, pass->began_at, name};
    finding.truncated_at = millis * 1000;
    context_.found(std::move(finding));
}

/// The picked rows may not show a TRUNCATE: later writes bring them back, and late ones to single replicas. A failed
/// read leaves the sample complete, because the rows show most losses.
Task<Status> Sampler::find_truncations(SamplePass* pass) {
    auto options = pass->reads.options;
    options.budgets.clear();
    Report report;
    for (const auto side : routing::kSides) {
        Requester cluster(context_.clusters.of(side), side, options, pass->reads.stop, report);
        const SelectOnNode select = [&cluster](std::string text, std::vector<cql::Cell> values) {
            return cluster.read(std::move(text), std::move(values), {}, 0, cql::Consistency::one);
        };
        const auto of_node = co_await last_truncations(select, cluster.session().is_scylla());
        if (!of_node) {
            warn("cannot read when tables were truncated; only the sampled rows can show a TRUNCATE", of_node.error());
            co_return ok();
        }
        auto& known = truncations_[static_cast<std::size_t>(side)];
        known.add(*of_node);
        if (const auto schema = cluster.session().schema()) known.keep_only(*schema);
    }
    // A table in doubt counts too. Its verify may take the missing rows for deletions that the primary has lost.
    for (const auto* table : tables_in_scope(*pass->router->schema(), {}, "")) {
        const Extent::TableName name(table->keyspace, table->name);
        for (const auto primary : routing::kSides) co_await report_truncation(pass, name, primary);
    }
    co_return ok();
}

Sampler::PassPtr Sampler::new_pass(WatchedScopes scopes, SampleSize size, bool is_paced) const {
    // Each read that waits for a distant cluster adds at most 10,000 reads a second.
    const auto on_the_way = static_cast<std::size_t>(std::min<Nanos>(context_.round_trip(), Millis(100)) / Micros(100));
    // The server loads the values of each row that a sample reads, and no response shows their size. A regular sample
    // therefore has only as many reads in flight as its distance requires.
    const auto paced = std::min<std::size_t>(6 + on_the_way / 10, 32);
    auto pass = std::make_shared<SamplePass>(is_paced ? paced : 256 + on_the_way, is_paced);
    pass->scopes = std::move(scopes);
    pass->router = context_.router();
    pass->began_at = Shard::here().clock().wall_micros();
    pass->precedes_switch = size >= SampleSize::of_wave;
    pass->lost_token = lost_token_;
    pass->keys_per_point = pass->precedes_switch ? 16 : 1;
    // Servers deliver hints every ten seconds.
    pass->patience = Millis(is_paced ? 12'000 : pass->precedes_switch ? 2000 : 250);
    for (const auto& [id, scope] : pass->scopes) {
        for (const auto& tenant : scope.scope.tenants) pass->tenants.push_back(&tenant);
    }
    std::ranges::shuffle(pass->tenants, pass->random);
    auto& work = pass->reads.options;
    work.attempts = 2;
    work.request_timeout = Seconds(3);
    work.evidence = context_.evidence;
    work.budgets = {options_.sample_budget, context_.scanner->budget()};
    return pass;
}

Sampler::Tables Sampler::tables_of(SamplePass& pass) {
    Tables tables;
    if (pass.scopes.empty() || !pass.router || !pass.router->schema()) return tables;
    for (const auto* table : tables_in_scope(*pass.router->schema(), {}, "")) {
        Extent::TableName name(table->keyspace, table->name);
        bool is_sampled = false;
        pass.router->table(name.first, name.second).for_each([&](const routing::Route& route) {
            if (is_sampled) return;
            const auto scope = pass.scopes.find(route.scope);
            is_sampled = scope != pass.scopes.end() && has_proven_rows(scope->second, name);
        });
        if (is_sampled) tables.push_back(std::move(name));
    }
    // Regular samples keep their order, so that no table waits for two of them.
    if (!pass.reads.is_paced) std::ranges::shuffle(tables, pass.random);
    return tables;
}

std::size_t Sampler::cost_of(const Tables& tables, std::size_t points, std::size_t rows_per_partition) const {
    std::size_t cost = 0;
    for (const auto& name : tables) {
        const auto known = memories_.find(name);
        const auto partitions =
            known == memories_.end() ? points : std::min(points, std::ranges::max(known->second->listed));
        cost += std::min(points, partitions * rows_per_partition);
    }
    return cost;
}

std::size_t Sampler::points_for(const Tables& tables, SampleSize size) const {
    const auto budget = budget_of(size);
    auto points = budget.of_table;
    while (points > 1 && cost_of(tables, points) > (points > kRangePoints ? budget.of_all : budget.at_most))
        points = points > kRangePoints ? points / 2 : points * 7 / 8;
    return points;
}

std::size_t Sampler::rows_for(const SamplePass& pass, const Tables& tables, SampleSize size) const {
    const auto has_new_shadow_ring = [this](const auto& scope) {
        return context_.has_new_ring(routing::other(scope.second.primary));
    };
    if (std::ranges::none_of(pass.scopes, has_new_shadow_ring)) return 1;
    const auto points = points_for(tables, size);
    auto rows = kMostRowsOfPartition;
    while (rows > 1 && cost_of(tables, points, rows) > budget_of(size).of_all) rows /= 2;
    return rows;
}

Sampler::Tables Sampler::thin_tables(Tables tables, std::size_t points) const {
    const auto partitions_of = [this](const Extent::TableName& name) {
        const auto known = memories_.find(name);
        return known == memories_.end() ? 0 : known->second->partitions();
    };
    std::erase_if(tables, [&](const auto& name) { return partitions_of(name) <= static_cast<double>(points); });
    std::ranges::stable_sort(tables, std::greater(), partitions_of);
    return tables;
}

Task<Status> Sampler::sample_next_tables(SamplePass* pass, Tables* left) {
    const ReplayScope everything;
    Status all = ok();
    while (!left->empty() && !pass->reads.stop.requested()) {
        const auto name = std::move(left->back());
        left->pop_back();
        auto shape = context_.clusters.shape_of(name.first, name.second, everything);
        if (!shape) continue;  // the gates and the status report it
        auto& known = memories_[name];
        if (!known) known = std::make_shared<TableMemory>();
        const auto memory = known;
        TableSample sample(context_, *pass, std::move(shape).value());
        const auto sampled = co_await sample.run(memory.get());
        // An incomplete sample closes a gate, but a dropped table has no rows to lose.
        if (!sampled && !pass->reads.is_paced && classify(sampled.error()) != Failure::passing) {
            const bool is_dropped = co_await is_being_dropped(&context_, &pass->reads, name);
            if (is_dropped) continue;
        }
        if (all && !sampled) all = fail(sampled.error().in(name.first + "." + name.second));
    }
    co_return all;
}

Task<Status> Sampler::sweep(SamplePass* pass, Tables tables, std::size_t points, std::vector<Task<Status>> workers) {
    constexpr std::size_t kTablesAtOnce = 64;
    pass->points = points;
    workers.reserve(workers.size() + kTablesAtOnce);
    for (std::size_t i = 0; i < std::min(kTablesAtOnce, tables.size()); ++i)
        workers.push_back(sample_next_tables(pass, &tables));
    running_.insert(&pass->reads.stop);
    auto sampled = co_await all_succeed(std::move(workers));
    running_.erase(&pass->reads.stop);
    if (pass->reads.stop.requested()) co_return fail(Errc::cancelled, "stopped");
    co_return sampled;
}

Task<Status> Sampler::run_pass(PassPtr pass, SampleSize size) {
    const auto began = Shard::here().now();
    auto tables = tables_of(*pass);
    if (!tables.empty()) {
        std::erase_if(memories_, [schema = pass->router->schema()](const auto& one) {
            return schema->table(one.first.first, one.first.second) == nullptr;
        });
    }
    const auto budget = budget_of(size);
    if (size == SampleSize::thin) tables.resize(std::min(tables.size(), budget.of_all / budget.of_table));
    const auto points = points_for(tables, size);
    // A dry run and a failover wait neither for further rows nor for the largest tables.
    const bool has_time = pass->reads.is_paced || pass->precedes_switch;
    if (has_time) pass->rows_per_partition = rows_for(*pass, tables, size);
    const bool follows_loss = pass->lost_token.has_value();
    std::vector<Task<Status>> beside;
    if (!pass->scopes.empty() && pass->router && pass->router->schema()) beside.push_back(find_truncations(pass.get()));
    auto sweeping = sweep(pass.get(), tables, points, std::move(beside));
    auto sampled = co_await std::move(sweeping);
    // The next sample looks for a new loss in all tables, which is more urgent than the largest ones.
    if (pass->reads.is_paced && pass->has_loss && !follows_loss) co_return sampled;
    const bool adds_largest = has_time && points < kRangePoints;
    auto largest = adds_largest ? thin_tables(std::move(tables), points) : Tables();
    const auto left_thin = largest.size() - std::min(largest.size(), kLargestTables);
    largest.resize(largest.size() - left_thin);
    auto more = co_await sweep(pass.get(), std::move(largest), kRangePoints, {});
    if (!sampled || !more || !pass->reads.is_paced) co_return sampled ? more : sampled;

    auto& reach = *options_.reach;
    const std::chrono::duration<double> took = std::max<Nanos>(Shard::here().now() - began, options_.sample_period());
    reach.seconds = took.count();
    reach.thin_tables = left_thin;
    reach.thin_seconds =
        left_thin == 0 ? 0 : took.count() * std::ceil(kSpreadRangePoints / static_cast<double>(points));
    co_return ok();
}

Task<void> Sampler::finish_check(PassPtr pass, SampleSize size, OneShot<Status> outcome) {
    auto sampled = co_await run_pass(std::move(pass), size);
    outcome.set(std::move(sampled));
}

Task<Status> Sampler::check(std::vector<routing::ScopeId> scopes, SampleSize size, Deadline by) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "penumbra is stopping");
    if (options_.sample_period() == Nanos(0)) co_return ok();
    WatchedScopes chosen;
    for (const auto id : scopes) {
        if (auto scope = context_.scope(id)) chosen.emplace(id, std::move(*scope));
    }
    const auto pass = new_pass(std::move(chosen), size, false);
    // The reads in flight at the deadline end by themselves.
    const OneShot<Status> outcome;
    const auto timer =
        Shard::here().call_at(by.at, [outcome] { outcome.set(fail(Errc::timeout, "it did not end in time")); });
    gate_.spawn(finish_check(pass, size, outcome));
    auto sampled = co_await outcome;
    Shard::here().cancel(timer);
    pass->reads.stop.request();
    co_return sampled;
}

Task<Result<bool>> Sampler::compare(routing::ScopeId scope, OwedResync partition) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "penumbra is stopping");
    co_return co_await compare_partition(&context_, scope, std::move(partition), &stop_);
}

Task<void> Sampler::keep_sampling() {
    std::optional<SteadyTime> began;
    while (!stop_.requested()) {
        const auto seen = options_.periods_changed->version();
        const auto period = options_.sample_period();
        if (period > Nanos(0) && (!began || Shard::here().now() >= *began + period)) {
            began = Shard::here().now();
            const auto pass = new_pass(context_.scopes(), SampleSize::regular, true);
            const auto sampled = co_await run_pass(pass, SampleSize::regular);
            if (!sampled) warn("a sample of the shadow is incomplete; the next one tries again", sampled.error());
            lost_token_ = pass->has_loss ? pass->lost_token : std::nullopt;
        }
        const auto due = period > Nanos(0) ? Deadline{*began + period} : Deadline::never();
        co_await options_.periods_changed->wait(seen, due, &stop_);
    }
}

}  // namespace penumbra::sync
