#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/log.h"
#include "runtime/gate.h"
#include "sync/io/truncation.h"
#include "sync/sample/continuous_verify.h"
#include "sync/sample/row_picker.h"
#include "sync/sample/sample_size.h"

namespace penumbra::sync {

/// What the last complete regular sample has achieved. Any thread may read it.
struct SampleReach {
    /// From its start to that of the next one. A lost table is found in this time, and so is a lost range of 1 % of the
    /// ring outside the thin tables.
    std::atomic<double> seconds{0};
    std::atomic<std::size_t> thin_tables{0};
    std::atomic<double> thin_seconds{0};  ///< until such a range is found in a thin table
};

struct SamplerOptions {
    /// The time from one regular sample to the next. 0 turns all samples off.
    std::function<Nanos()> sample_period = [] { return Nanos(0); };
    /// Limits the regular samples. Any thread may read the counts.
    std::shared_ptr<ReadBudget> sample_budget = std::make_shared<ReadBudget>();
    const Notifier* periods_changed = nullptr;
    std::shared_ptr<SampleReach> reach = std::make_shared<SampleReach>();
    ContinuousVerifyOptions verify = {};
};

/// Keeps comparing the proven rows of all scopes: a small sample all the time, a larger one on request, and every row
/// in the ContinuousVerify. It only reads, and can end proof but never gives it. Lives on the scanner's shard.
class Sampler {
  public:
    /// Of each cluster, for the regular samples.
    static constexpr std::uint64_t kRowsPerSecond = 500;

    Sampler(SampleContext context, SamplerOptions options);
    Sampler(const Sampler&) = delete;

    void start();
    Task<Unit> stop();
    /// Samples these scopes now, without waiting for a budget. SampleContext::found is called before it returns. An
    /// error means that the sample is incomplete.
    Task<Status> check(std::vector<routing::ScopeId> scopes, SampleSize size, Deadline by);
    /// Compares one partition, also if it is in doubt. Returns whether it differs, which is a Finding too.
    Task<Result<bool>> compare(routing::ScopeId scope, OwedResync partition);

  private:
    using PassPtr = std::shared_ptr<SamplePass>;
    using Tables = std::vector<Extent::TableName>;

    /// The tables that have proven rows of the pass's scopes.
    static Tables tables_of(SamplePass& pass);
    /// In points. Each row of a partition takes one.
    std::size_t cost_of(const Tables& tables, std::size_t points, std::size_t rows_per_partition = 1) const;
    /// For each table. Small tables leave their share to the others.
    std::size_t points_for(const Tables& tables, SampleSize size) const;
    /// For each partition. More than one if a shadow has a new ring and the budget has points left. Writes and read
    /// repairs give an empty node single rows, and those may be all that a sample of few partitions picks.
    std::size_t rows_for(const SamplePass& pass, const Tables& tables, SampleSize size) const;
    /// Those that have more partitions than `points`, the largest first.
    Tables thin_tables(Tables tables, std::size_t points) const;
    PassPtr new_pass(WatchedScopes scopes, SampleSize size, bool is_paced) const;
    Task<Status> run_pass(PassPtr pass, SampleSize size);
    Task<Status> sample_next_tables(SamplePass* pass, Tables* left);
    /// `workers` run beside the reads of the tables.
    Task<Status> sweep(SamplePass* pass, Tables tables, std::size_t points, std::vector<Task<Status>> workers);
    Task<void> finish_check(PassPtr pass, SampleSize size, OneShot<Status> outcome);
    Task<void> keep_sampling();
    Task<Status> find_truncations(SamplePass* pass);
    Task<void> report_truncation(const SamplePass* pass, Extent::TableName name, routing::Side primary);
    void warn(std::string_view what, const Error& error);

    const SampleContext context_;
    const SamplerOptions options_;
    std::map<Extent::TableName, std::shared_ptr<TableMemory>> memories_;
    std::optional<cql::Token> lost_token_;         ///< of the last regular sample: see SamplePass
    std::set<StopSignal*> running_;                ///< of the passes
    std::array<KnownTruncations, 2> truncations_;  ///< by Side
    /// By Side: the latest TRUNCATE of the other cluster for which all nodes of this one were asked.
    std::array<std::int64_t, 2> all_asked_for_{};
    ContinuousVerify verify_;
    Log log_{"sync"};
    LogLimit failures_{Seconds(60)};
    StopSignal stop_;
    Gate gate_;
};

}  // namespace penumbra::sync
