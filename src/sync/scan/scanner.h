#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "sync/scan/table_scan.h"
#include "sync/throttle/felt.h"
#include "sync/throttle/notifier.h"
#include "sync/throttle/parallelism.h"
#include "sync/throttle/read_budget.h"

namespace penumbra::sync {

/// What all scans of a process share: the budget of each cluster, the concurrency limit, and the reads of partition
/// keys. Lives on the first background shard.
///
/// A page of keys goes to every scan that was waiting for it when the read began. Each scan then reads its own
/// partitions. Keys and rows are therefore read once, and a paused or slow scan holds up no other.
class Scanner {
  public:
    /// One table of one scan.
    struct Subscription {
        TableScan table;
        routing::Side primary = routing::Side::source;
        Reads reads = Reads::primary;
        std::shared_ptr<Notifier> changed;  ///< wakes the scan
        bool shares_keys = true;            ///< false for a scan at a consistency of its own
    };
    using SubscriptionPtr = std::shared_ptr<Subscription>;

    explicit Scanner(AnswerTimes answers = {}, std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>())
        : felt_(std::move(answers)), budget_(std::move(budget)) {}

    const std::shared_ptr<ReadBudget>& budget() const { return budget_; }

    void subscribe(const SubscriptionPtr& subscription);
    void unsubscribe(const SubscriptionPtr& subscription);
    /// Reads the next page of keys for `own` and for the other scans of its table.
    Task<Status> share_keys(Work* work, SubscriptionPtr own);

    /// Jobs that run and are not paused divide the concurrency limit among them.
    void add_job(Nanos allowed_p99);
    void remove_job() { --jobs_; }
    /// The splits that one job may run at once, at least one. Also adjusts the limit, four times a second.
    std::size_t splits_per_job();
    /// Why the limit is not higher. Empty if applications are not the reason.
    std::string why_limited() const { return parallelism_ ? parallelism_->why() : std::string(); }

  private:
    /// Returns the rows read per second since the last call.
    double sample(SteadyTime now);

    Felt felt_;
    const std::shared_ptr<ReadBudget> budget_;
    std::map<std::string, std::set<SubscriptionPtr>> subscriptions_;  ///< by table
    std::size_t jobs_ = 0;
    std::optional<Parallelism> parallelism_;
    SteadyTime sampled_at_{};
    std::uint64_t sampled_rows_ = 0;
};

}  // namespace penumbra::sync
