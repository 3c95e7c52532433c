#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "sync/jobs/live_tables.h"
#include "sync/reconcile/portions.h"
#include "sync/throttle/parallelism.h"

namespace penumbra::sync {

/// Runs the portions of a copy or verify to their end, whatever happens to the clusters meanwhile.
///
/// - So many at once as brings the most rows a second, and fewer where applications feel it (Parallelism).
/// - A table that changes under a portion is begun anew with its new columns; one that was dropped is done.
/// - What a cluster cannot read, or a portion that fails, does not end the job. It is tried once more when all others
///   are done and nothing runs beside it; then it is counted in Report::unread and named, and its portion stays undone.
///
/// Lives on the shard of the pair, for one run.
class JobRun {
  public:
    /// Works on one portion and tells in `unread` what it had to pass over.
    using Portions = std::function<Task<Status>(Plan::Item item, std::vector<Work::Unread>* unread)>;

    /// `at_work`: held by each portion that runs; see Pace.
    JobRun(Work& work, ProgressMeter& meter, Permits& at_work, Portions portion);

    Task<Status> run(Plan plan);

  private:
    struct Left {
        Plan::Item item;
        std::vector<Work::Unread> unread;
        Error why;  ///< where nothing is in `unread`: why the portion failed
    };
    static Task<Status> lane(JobRun* self);
    /// Until the portion is done, its table is gone, or it is in `left`.
    Task<Status> one(Plan::Item item, std::vector<Left>* left);
    /// Those that are left, one by one.
    Task<Status> try_alone();
    Task<Status> try_left();
    void report(const Left& left);
    void done(const Plan::Item& item);

    static Task<Status> steer(JobRun* self);
    /// A new bound on the portions at once, where an operator gave one.
    void take_order();
    double rows_per_second();

    Work& work_;
    ProgressMeter& meter_;
    Permits& at_work_;
    Portions portion_;
    LiveTables tables_;
    std::uint64_t allowed_;  ///< portions at once, as ordered last
    std::optional<Parallelism> parallelism_;
    std::vector<Plan::Item> items_;
    std::size_t next_ = 0;
    std::size_t lanes_ = 0;
    bool failed_ = false;
    StopSignal over_;
    std::vector<Left> left_;

    // Of the last look.
    Felt felt_;
    std::uint64_t rows_ = 0;
    SteadyTime looked_at_{};
};

}  // namespace penumbra::sync
