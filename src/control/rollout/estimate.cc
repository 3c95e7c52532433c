#include "control/rollout/estimate.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "control/model/shadow_state.h"
#include "control/tenants/tenant_table.h"
#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

/// Scales the first partitions of each table to the whole ring. The servers' own estimates count no rows, and know no
/// tenants.
class SizeSample {
  public:
    SizeSample(const Coordinator& coordinator, std::vector<routing::Scope> scopes, Estimate& into)
        : source_(coordinator.surroundings().source),
          columns_(coordinator.options().tenant_column),
          scopes_(std::move(scopes)),
          by_(Deadline::in(Shard::here().clock(), coordinator.options().probe_timeout)),
          hurry_at_(Deadline::in(Shard::here().clock(), coordinator.options().probe_timeout / 2)),
          estimate_(into) {}

    Task<void> take() {
        constexpr int kTablesAtOnce = 8;
        const auto schema = source_.schema();
        if (!schema || !source_.is_up()) {
            estimate_.unknown.emplace_back("the source is down");
            co_return;
        }
        for (const auto* table : schema->tables()) {
            const auto moves = [&](const routing::Scope& scope) { return scope.moves(*table, columns_); };
            if (routing::is_application_table(*schema, *table) && std::ranges::any_of(scopes_, moves))
                tables_.push_back({table, columns_.of(*table)});
        }
        std::vector<Task<Unit>> workers;
        workers.reserve(kTablesAtOnce);
        for (int i = 0; i < kTablesAtOnce; ++i) workers.push_back(work());
        co_await when_all(std::move(workers));
    }

    /// The partition keys that one scan lists to find its tenants.
    double listed_keys() const { return listed_keys_; }

  private:
    struct Partitions {
        std::vector<ListedKeys::Key> keys = {};
        double ring_share = 1;
    };

    Task<Unit> work() {
        while (next_ < tables_.size()) {
            const auto* table = &tables_[next_++];
            const auto added = co_await add(table);
            if (!added) estimate_.unknown.push_back(added.error().in(table->table->cql_name()).what);
        }
        co_return Unit{};
    }

    std::set<Bytes> tenants_in(const TenantTable& table, const std::vector<routing::Scope>& scopes) const {
        std::set<Bytes> values;
        for (const auto& scope : scopes) {
            if (!table.key.is_in_partition_key() || !scope.moves(*table.table, columns_)) continue;
            for (const auto& tenant : scope.tenants) {
                if (auto value = cql::from_text(*table.key.column->type, tenant)) values.insert(*std::move(value));
            }
        }
        return values;
    }

    Task<Result<Partitions>> partitions_of(const TenantTable* table) {
        const auto whole = std::ranges::find_if(scopes_, [&](const routing::Scope& scope) {
            return scope.all_tenants() && scope.moves(*table->table, columns_);
        });
        const bool is_named = whole == scopes_.end() && table->key.is_in_partition_key();
        const auto named = tenants_in(*table, scopes_);
        Partitions found;
        if (is_named && table->key.separator.empty() && table->table->partition_key().size() == 1) {
            for (const auto& tenant : named) found.keys.emplace_back(1, tenant);
            co_return found;
        }
        auto question = table->first_keys();
        if (!is_named) question.limit /= 4;
        AWAIT_VALUE(auto listed, source_.list_keys(question, by_));
        const auto left_out = whole == scopes_.end() ? std::set<Bytes>() : tenants_in(*table, whole->except);
        for (auto& key : listed.keys) {
            const auto tenant = copy_of(table->tenant_in(key));
            if (named.contains(tenant) || (!is_named && !left_out.contains(tenant)))
                found.keys.push_back(std::move(key));
        }
        const bool is_partial = !listed.paging_state.empty();
        if (is_partial) found.ring_share = listed.ring_share;
        if (is_named && found.ring_share > 0)
            listed_keys_ += static_cast<double>(listed.keys.size()) / found.ring_share;
        if (found.ring_share <= 0 || (is_partial && found.keys.empty()))
            co_return fail(Errc::not_found, "the sample has none of the partitions that move");
        co_return found;
    }

    Task<Status> add(const TenantTable* table) {
        constexpr std::size_t kMeasuredPartitions = 8;
        if (by_.passed(Shard::here().clock().now())) co_return fail(Errc::timeout, "no time was left");
        AWAIT_VALUE(const auto found, partitions_of(table));
        PartitionSize sum;
        std::size_t measured = 0;
        while (measured < std::min(found.keys.size(), kMeasuredPartitions)) {
            AWAIT_VALUE(const auto one,
                        source_.measure(table->table->keyspace, table->table->name, found.keys[measured], by_));
            if (one.is_lower_bound) co_return fail(Errc::timeout, "the rows of a partition could not be counted");
            sum.rows += one.rows;
            sum.bytes += one.bytes;
            ++measured;
            if (hurry_at_.passed(Shard::here().clock().now())) break;
        }
        const auto partitions = static_cast<double>(found.keys.size()) / found.ring_share;
        const auto weight = partitions / static_cast<double>(std::max<std::size_t>(measured, 1));
        estimate_.rows += weight * static_cast<double>(sum.rows);
        estimate_.bytes += weight * static_cast<double>(sum.bytes);
        ++estimate_.tables;
        co_return ok();
    }

    ClusterView& source_;
    const routing::TenantColumns& columns_;
    const std::vector<routing::Scope> scopes_;
    const Deadline by_;
    const Deadline hurry_at_;  ///< from then on, one partition stands for its table
    Estimate& estimate_;
    std::vector<TenantTable> tables_;
    std::size_t next_ = 0;
    double listed_keys_ = 0;
};

/// Tenants with the same tables become one scope, because a rollout may have thousands.
void add_to_scopes(const routing::Scope& scope, std::vector<routing::Scope>& scopes) {
    const auto alike = std::ranges::find_if(scopes, [&](const routing::Scope& one) {
        return !one.all_tenants() && !scope.all_tenants() && one.allow == scope.allow && one.deny == scope.deny;
    });
    if (alike == scopes.end()) {
        scopes.push_back(scope);
    } else {
        alike->tenants.insert(alike->tenants.end(), scope.tenants.begin(), scope.tenants.end());
    }
}

/// `reads`: the rows and partition keys of one pass. `jobs_rate`: the limit of the jobs that run at once, or 0.
void choose_rate(double reads, double jobs_rate, const sync::ReadBudget& budget, Estimate& estimate) {
    // The order of magnitude in docs/performance.md.
    constexpr double kAssumedRate = 5000;
    auto& rate = estimate.rows_per_second;
    for (const double limit : {jobs_rate, static_cast<double>(budget.rows_per_second())}) {
        if (limit > 0) rate = std::exchange(estimate.is_rate_assumed, false) ? limit : std::min(rate, limit);
    }
    if (estimate.is_rate_assumed) rate = kAssumedRate;
    const auto byte_limit = static_cast<double>(budget.bytes_per_second());
    if (byte_limit > 0 && estimate.bytes / byte_limit > reads / rate) {
        rate = reads * byte_limit / estimate.bytes;
        estimate.is_rate_assumed = false;
    }
}

}  // namespace

Task<Estimate> estimate_rollout(const Coordinator* coordinator, std::vector<Migration> migrations, RolloutSpec spec,
                                WavePlan plan) {
    std::vector<routing::Scope> scopes;
    double jobs = 0;
    bool copies = false;
    for (const auto& migration : migrations) {
        const auto goal = spec.goal_of(migration);
        if (migration.phase >= goal || goal == routing::Phase::shadow_async || is_verified(migration)) continue;
        copies |= !spec.is_preloaded && migration.copy.state != CopyState::done;
        add_to_scopes(migration.scope, scopes);
        ++jobs;
    }
    Estimate estimate;
    const auto soaks = std::ranges::count(plan.waves, false, &Wave::prepares);
    estimate.seconds = std::chrono::duration<double>(spec.soak).count() * static_cast<double>(soaks);
    if (scopes.empty()) co_return estimate;
    if (copies) estimate.passes.push_back(JobKind::copy);
    estimate.passes.push_back(JobKind::verify);

    // One job may have nearly all rows of whole tables.
    const bool has_whole_tables = std::ranges::any_of(scopes, &routing::Scope::all_tenants);
    SizeSample sample(*coordinator, std::move(scopes), estimate);
    co_await sample.take();
    // The jobs of a wave or a batch run at once, and share one scan.
    const auto at_once = std::min(jobs, static_cast<double>(std::max(spec.wave_size, spec.copy_batch)));
    const auto reads = estimate.rows + (sample.listed_keys() * std::ceil(jobs / at_once));
    const auto job_rate = static_cast<double>(spec.rows_per_second.value_or(coordinator->options().copy_rate));
    choose_rate(reads, job_rate * (has_whole_tables ? 1 : at_once), *coordinator->surroundings().budget, estimate);
    estimate.seconds += static_cast<double>(estimate.passes.size()) * reads / estimate.rows_per_second;
    co_return estimate;
}

}  // namespace penumbra::control
