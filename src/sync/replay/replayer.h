#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "runtime/gate.h"
#include "runtime/permits.h"
#include "sync/replay/drainer.h"
#include "sync/replay/fact_finder.h"
#include "sync/replay/promotion_mode.h"
#include "sync/replay/replay_meter.h"
#include "sync/replay/resync_checkpoints.h"
#include "sync/replay/resyncer.h"
#include "sync/replay/scheduler.h"
#include "sync/throttle/rate_limiter.h"

namespace penumbra::sync {

/// Works off the pending entries of one cluster. It asks next_step() for each item of its Queue, and has the step
/// carried out within the pacer's window. The journal, the control plane and its own timers wake it. Lives on a
/// background shard, where it reads the journal's files.
class Replayer {
  public:
    /// Until start(), it only runs promotions.
    explicit Replayer(ReplayContext context);
    Replayer(const Replayer&) = delete;

    void start();
    /// Ends after the steps that are running. Their items stay pending.
    Task<void> stop();

    /// For a failover to this cluster: see PromotionMode. Errc::cancelled once `is_wanted` returns false, which one of
    /// the control plane's notifiers must announce.
    Task<Result<Promotion>> promote(routing::ScopeId scope, std::function<bool()> is_wanted);
    /// Waits while the cluster is about to get a write of the table from before that wall time. Returns false at the
    /// deadline. A schema change that would make the cluster refuse those writes calls it first. An empty
    /// table name stands for the keyspace.
    Task<bool> await_writes(Rows table, std::int64_t before, Deadline by);
    /// Any thread.
    ReplayCounts counts() const;

  private:
    struct ScopeWork {
        std::shared_ptr<StopSignal> stop = std::make_shared<StopSignal>();
        std::shared_ptr<PromotionMode> promotion;
    };

    Task<void> run();
    Task<void> follow_control();
    Task<void> resume();
    void admit();
    void load();
    Step decide(const QueuedItem& queued);
    /// `has_turn`: the Scheduler has chosen the item, so it may use a cluster.
    void advance(const QueuedPtr& queued, bool has_turn);
    void end(const QueuedPtr& queued, const Step& step);
    void reject(const journal::EntryInfo& entry, std::string_view reason);
    void release_claim(const QueuedItem& queued);
    Task<void> run_step(RunningStep step, Action action);
    Task<StepOutcome> dispatch(RunningStep step, Action action, std::shared_ptr<PromotionMode> promotion);
    void record(const QueuedPtr& queued, Action action, StepOutcome outcome);
    void maintain();
    Task<void> store_checkpoints();

    const ReplayContext context_;
    Queue queue_{context_.journal, context_.side};
    Scheduler scheduler_{context_.options.retry};
    Claims claims_{context_, queue_};
    FactFinder facts_{context_, queue_, claims_};
    Executor executor_{context_, queue_};
    Resyncer resyncer_{context_, queue_};
    ResyncCheckpoints checkpoints_{context_.journal, context_.stream(), context_.records};
    ReplayMeter meter_{context_};
    RateLimiter pace_{context_.options.per_second};
    Permits bytes_{context_.options.max_bytes};
    /// A promotion does not wait for the steps that it has interrupted, nor for the pacer.
    Permits promoted_bytes_{context_.options.max_bytes};
    Permits promoted_steps_{256};

    std::map<routing::ScopeId, ScopeWork> scopes_;
    std::size_t steps_in_window_ = 0;
    std::size_t long_steps_ = 0;
    bool is_started_ = false;
    bool is_storing_checkpoints_ = false;
    SteadyTime maintain_at_ = SteadyTime::max();
    Notifier wake_;
    Notifier progressed_;  ///< after each turn of run()
    StopSignal stop_;
    Gate gate_;
    Drainer drainer_{context_, queue_, gate_, stop_, wake_};
    Log log_{"sync"};
    LogLimit load_limit_{Seconds(30)};
};

}  // namespace penumbra::sync
