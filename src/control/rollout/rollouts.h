#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "control/rollout/estimate.h"
#include "control/rollout/rollout.h"

namespace penumbra::control {

/// The stored rollouts, and a coroutine that drives each active one. It starts after the coordinator and stops before
/// it. A migration is in at most one active rollout. Control shard.
class Rollouts {
  public:
    /// Older rollouts that have ended are deleted.
    static constexpr std::size_t kKeptEnded = 50;
    static constexpr int kWebhookAttempts = 5;

    using RolloutPtr = std::shared_ptr<const Rollout>;
    /// Posts a JSON document.
    using Webhook = std::function<Task<Status>(std::string)>;
    enum class Order : std::uint8_t { pause, resume, cancel };
    struct Request {
        std::vector<std::string> migrations;
        RolloutSpec spec;
        bool dry_run = false;
        std::string by;
        std::vector<std::string> would_create = {};  ///< a dry run plans these as new migrations
        std::vector<std::string> new_tenants = {};   ///< of the first of those; the others are rests
        bool estimates = false;
    };
    struct Created {
        RolloutPtr rollout;
        bool is_joined = false;  ///< an active rollout has the same migrations and goal, and keeps its own options
        std::optional<Estimate> estimate = {};  ///< if it was asked for, unless the rollout is joined
    };

    Rollouts(Coordinator& coordinator, Webhook webhook, RolloutTiming timing = {})
        : coordinator_(coordinator), webhook_(std::move(webhook)), timing_(timing) {}
    Rollouts(const Rollouts&) = delete;

    Task<Status> start();
    /// The step under way ends. The next process continues the active rollouts.
    Task<void> stop();

    Task<Result<Created>> create(Request request);
    Task<Result<RolloutPtr>> order(std::uint64_t id, Order order, std::string by);
    Result<RolloutPtr> find(std::uint64_t id) const;
    /// Newest first.
    std::vector<RolloutPtr> list() const;

  private:
    using Owned = std::shared_ptr<Rollout>;

    Result<std::vector<Migration>> migrations_named(const std::vector<std::string>& names) const;
    /// The migrations whose last soak failed.
    std::set<std::string> unproven() const;
    /// See HealthMonitor::SoakOf.
    std::uint64_t soak_of(const Migration& migration) const;
    Status check_free(const WavePlan& plan) const;
    Task<Status> store_new(Owned rollout);
    Task<Status> store_progress(const Owned& rollout);
    /// Retries until it succeeds or the process stops.
    Task<void> keep_progress(Owned rollout);
    Task<Status> audit(const Owned& rollout, std::string_view command, std::string by);
    Task<void> drive(Owned rollout, bool is_taken_over);
    Task<void> notify(Owned rollout);

    Coordinator& coordinator_;
    const Webhook webhook_;
    const RolloutTiming timing_;
    std::map<std::uint64_t, Owned> rollouts_;
    Notifier ordered_;
    Log log_{"rollout"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::control
