#pragma once

#include <array>
#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/log.h"
#include "runtime/gate.h"
#include "runtime/notifier.h"
#include "sync/lease/messages.h"

namespace penumbra::sync {

/// A member's side of leased splits: it runs them on the background shards, and writes only while the lease holds.
/// Lives on one shard, which may be another one.
class LeaseRunner {
  public:
    struct Options {
        std::vector<Shard*> shards;
        /// Called on the shard that will use the session.
        std::function<std::unique_ptr<cluster::Session>(routing::Side)> open_session;
        std::function<std::shared_ptr<const routing::Router>()> router;
        std::function<bool()> reaches_both_clusters;
        /// Must go on while the machine sleeps. Any thread.
        std::function<SteadyTime()> clock;
        std::shared_ptr<const Notifier> clusters_changed = std::make_shared<Notifier>();  ///< see Evidence
    };

    explicit LeaseRunner(Options options);
    LeaseRunner(const LeaseRunner&) = delete;

    void start() { gate_.spawn(watch_leader()); }
    /// Ends all splits, and takes no further one.
    void decline();
    /// Returns when the leader has heard of the end of every lease, or at the deadline.
    Task<void> await_return(Deadline by);
    Task<void> stop();
    /// Errc::conflict for an order that a later one has overtaken.
    Result<LeaseReport> carry_out(LeaseOrder order);
    /// Of the splits that were done here. Any thread.
    std::uint64_t rows() const { return rows_; }

  private:
    struct Job;
    struct Lease;
    using LeasePtr = std::shared_ptr<Lease>;
    /// Only `shard` uses the sessions and the permits.
    struct Worker {
        Shard* shard = nullptr;
        std::size_t leases = 0;
        std::array<std::unique_ptr<cluster::Session>, 2> sessions = {};  ///< by Side
        std::shared_ptr<Permits> write_bytes = nullptr;
    };

    Task<void> watch_leader();
    void begin(std::uint64_t id, LeasedSplit split);
    void start_if_routed(const LeasePtr& lease, const routing::Router& router);
    static void revoke(const LeasePtr& lease);
    void revoke_all();
    LeaseReport::Lease report_of(std::uint64_t id, const LeasePtr& lease, std::uint64_t round);
    Task<void> run(LeasePtr lease);
    /// On the worker's shard.
    Task<Lessor::Result> run_here(LeasePtr lease);

    const Options options_;
    const std::shared_ptr<Pacer> pacer_ = std::make_shared<Pacer>();
    std::vector<Worker> workers_;
    std::uint64_t lessor_ = 0;
    std::uint64_t round_ = 0;
    SteadyTime answered_at_;  ///< the order of `round_`
    std::map<std::uint64_t, std::shared_ptr<Job>> jobs_;
    std::map<std::uint64_t, LeasePtr> leases_;
    std::atomic<std::uint64_t> rows_{0};
    Notifier ordered_;
    Log log_{"sync"};
    StopSignal stop_;
    Gate gate_;
};

}  // namespace penumbra::sync
