#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "runtime/gate.h"
#include "runtime/permits.h"
#include "sync/scan/lessor.h"
#include "sync/scan/live_tables.h"
#include "sync/scan/progress_meter.h"
#include "sync/scan/scan_options.h"

namespace penumbra::sync {

/// Runs a handler over all rows of some tables, split by split. Copy, verify, range resync and the row watch differ
/// only in their handlers. Lives on the scanner's shard; handlers also run on the helpers' shards.
/// With a Lessor, other processes run the splits, and the handler gets only what they leave.
///
/// A job follows schema changes. It retries what a cluster could not read after all other splits, one at a time, and
/// then counts it in Report::unread. Any other scan fails in both cases, and its caller retries from the checkpoint.
class Scan {
  public:
    using Handler = std::function<Task<Status>(SplitRun* run)>;

    /// Adds the budgets of `options` to the work, and the reports of the splits to its report. `meter` may be null.
    Scan(Work& work, ScanOptions options, Reads reads, Handler handler, ProgressMeter* meter = nullptr);
    Scan(const Scan&) = delete;

    /// May be called again with further tables.
    Task<Status> run(std::vector<ShapePtr> shapes);

  private:
    struct Table {
        Scanner::SubscriptionPtr subscription;
        std::size_t key_reads = 0;  ///< of this scan, also those that wait for the budget
        std::int32_t page_rows = 0;
        std::uint64_t bytes_read = 0, differences = 0, repaired = 0;
        std::size_t leases = 0, useless_leases = 0;  ///< that have ended; the latter left most rows to this process
        TableScan& scan() const { return subscription->table; }
    };
    /// A shard that runs splits. Only that shard uses `stop` and `write_bytes`.
    struct Worker {
        Helper helper;
        std::shared_ptr<StopSignal> stop;  ///< null on the scan's own shard
        std::shared_ptr<Permits> write_bytes;
        std::size_t splits = 0;
    };
    struct Running {
        Table* table = nullptr;
        Split split;
        SplitProgress progress;
        /// Counts the split's reads. It is paused while the scan runs more splits than it may.
        std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>();
        std::uint64_t checkpointed_rows = 0;
        std::uint64_t foreign_bytes = 0;
        bool is_leased = false;
    };
    /// What crosses to the split's shard and back.
    struct Attempt {
        Nanos patience_for_ends{0};
        std::int32_t page_rows = 0;
        Status status = ok();
        Report report = {};
        std::vector<Work::Unread> unread = {};
    };
    struct Retry {
        Table* table = nullptr;
        Split split;
    };

    Status add_table(ShapePtr shape);
    /// Starts splits and key reads until all tables are done.
    Task<void> dispatch();
    /// How many splits and key reads may run at once.
    struct Allowed {
        std::size_t here = 0;
        std::size_t in_all = 0;
    };
    Allowed allowed_splits();
    void pause_surplus(Allowed allowed);
    bool has_room(Allowed allowed) const;
    /// Starts one split or key read. Returns false if there is none.
    bool start_next();
    bool start_in(Table& table);
    void start(Table& table, Split split);
    void set_active(bool is_active);
    void publish();
    void save_position(Running& running);
    void save_checkpoint(const Table& table) const;

    static Task<void> list_keys(Scan* self, Table* table);
    static Task<void> run_split(Scan* self, std::list<Running>::iterator running);
    /// Repeats the split while its table changes. An error ends the scan.
    Task<Status> complete(Running* running);
    Task<Attempt> attempt(Running* running);
    bool may_lease(const Running& running) const;
    /// Nothing if this process must run the whole split.
    Task<std::optional<Attempt>> attempt_by_lease(Running* running);
    Task<Attempt> attempt_on_worker(Running* running, const Split* split, SplitProgress* progress);
    static Task<Attempt> attempt_here(Pair pair, WorkOptions options, StopSignal* stop, const Handler* handler,
                                      const Split* split, SplitProgress* progress, Attempt attempt);
    /// Records the tokens that were not read, or queues them for a retry.
    void leave_unread(const Running& running, const TokenRange& range, routing::Side side, std::string key,
                      const Error& why);
    void fail_with(Status status);

    Work& work_;
    const ScanOptions options_;
    const Reads reads_;
    const Handler handler_;
    ProgressMeter* const meter_;
    LiveTables live_tables_;
    std::vector<Worker> workers_;
    std::deque<Table> tables_;
    std::list<Running> running_;
    std::size_t key_reads_ = 0;
    std::deque<Retry> retries_;
    Scanner::Share share_;
    bool is_retrying_ = false;
    bool is_active_ = false;  ///< counted as a job by the scanner
    Status status_ = ok();
    Status first_unread_ = ok();
    const std::shared_ptr<Notifier> changed_ = std::make_shared<Notifier>();
    Gate gate_;
};

}  // namespace penumbra::sync
