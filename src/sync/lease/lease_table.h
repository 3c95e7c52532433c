#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/log.h"
#include "runtime/gate.h"
#include "runtime/notifier.h"
#include "sync/lease/messages.h"
#include "sync/pending/follow_ups.h"

namespace penumbra::sync {

/// The leader's side of leased splits: which member runs which split, and the range locks that it holds for them.
/// Lives on the scanner's shard.
class LeaseTable {
  public:
    using MemberId = std::uint32_t;
    struct Options {
        /// The other processes that may take leases.
        std::function<Task<std::vector<MemberId>>()> members;
        /// Notified when they may have changed. It must outlive the table.
        const Notifier* members_changed = nullptr;
        /// Fails within seconds if the member does not answer.
        std::function<Task<Result<LeaseReport>>(MemberId, LeaseOrder)> call;
        /// How long this process is sure to stay the leader.
        std::function<Nanos()> lead_left;
        /// What a member has sent reaches a cluster within this time or never.
        Nanos request_life{0};
        std::shared_ptr<Pacer> pacer;
        FollowUps* follow_ups = nullptr;
    };

    explicit LeaseTable(Options options);
    LeaseTable(const LeaseTable&) = delete;

    void start() { gate_.spawn(watch_members()); }
    /// Requires that all jobs have ended.
    Task<void> stop();
    /// For one job, which must end before the table.
    std::shared_ptr<Lessor> new_lessor();
    /// The members that take leases, as of the last call to one. Any thread.
    std::size_t ready_members() const { return ready_members_; }

  private:
    class JobLessor;
    struct Lease {
        Lessor::Request request;
        std::uint64_t job = 0;
        std::uint64_t id = 0;
        bool is_offered = false;
        bool is_revoked = false;
        std::deque<std::pair<std::uint64_t, RangeLock::Guard>> locks = {};  ///< by round
        std::uint64_t rows = 0;                                             ///< these two as last reported
        ReadCounts read = {};
        std::optional<Lessor::Result> result = {};
        Notifier ended = {};
    };
    struct Member {
        MemberId id = 0;
        bool is_listed = true;
        bool is_ready = false;
        bool has_news = false;
        SteadyTime rests_until = {};  ///< after a failure
        std::uint64_t echo = 0;       ///< the last round that it answered
        SteadyTime echo_at = {};
        std::set<std::uint64_t> jobs = {};  ///< that it knows
        std::map<std::uint64_t, Lease*> leases = {};
        Notifier changed = {};

        bool takes_leases() const { return is_listed && is_ready && rests_until <= Shard::here().now(); }
    };

    std::size_t count_ready() const;
    Task<Lessor::Result> run(std::uint64_t job, Lessor::Request request);
    Task<void> watch_members();
    Task<void> serve(Member* member);
    Task<void> keep_lock(RangeLock::Guard lock, Nanos time);
    LeaseOrder next_order(Member& member);
    void set_pace(const Lease& lease, LeaseOrder::Lease& entry) const;
    void take(Member& member, std::uint64_t round, LeaseReport report);
    void take_progress(Lease& lease, const LeaseReport::Lease& told);
    /// The member may still write, or its writes may still arrive.
    void lose(Member& member, Lease& lease);
    void end(Member& member, Lease& lease, Lessor::Result result);

    const Options options_;
    const std::uint64_t lessor_;
    std::uint64_t last_id_ = 0;  ///< of jobs, leases and rounds
    std::set<std::uint64_t> jobs_;
    std::map<MemberId, Member> members_;
    std::map<const ReadBudget*, std::uint64_t> leases_of_budget_;
    std::atomic<std::size_t> ready_members_{0};
    Log log_{"sync"};
    StopSignal stop_;
    Gate gate_;
};

}  // namespace penumbra::sync
