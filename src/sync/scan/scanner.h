#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "runtime/notifier.h"
#include "sync/scan/table_scan.h"
#include "sync/throttle/pacer.h"
#include "sync/throttle/read_budget.h"

namespace penumbra::sync {

/// What all scans of a process share: the budget of each cluster, the pacer, and the reads of partition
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
        std::optional<EveryReplica> every_replica = std::nullopt;
        ListingLoads loads = {};
    };
    using SubscriptionPtr = std::shared_ptr<Subscription>;

    explicit Scanner(std::shared_ptr<Pacer> pacer = std::make_shared<Pacer>(),
                     std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>())
        : pacer_(std::move(pacer)), budget_(std::move(budget)) {}

    const std::shared_ptr<Pacer>& pacer() const { return pacer_; }
    const std::shared_ptr<ReadBudget>& budget() const { return budget_; }

    void subscribe(const SubscriptionPtr& subscription);
    void unsubscribe(const SubscriptionPtr& subscription);
    /// Reads the next page of keys for `own` and for the other scans of its table.
    Task<Status> share_keys(Work* work, SubscriptionPtr own);

    /// Jobs that run and are not paused divide the pacer's window among them.
    void add_job() { ++jobs_; }
    void remove_job() { --jobs_; }
    struct Share {
        std::size_t splits = 1;  ///< at once
        std::size_t writes = 1;  ///< of each split, as a multiple of WorkOptions::writes_in_flight
    };
    Share share_of_job();
    /// Several resyncs run at once, and each gets a small part of the window.
    Share share_of_resync();

  private:
    const std::shared_ptr<Pacer> pacer_;
    const std::shared_ptr<ReadBudget> budget_;
    std::map<std::string, std::set<SubscriptionPtr>> subscriptions_;  ///< by table
    std::size_t jobs_ = 0;
};

}  // namespace penumbra::sync
