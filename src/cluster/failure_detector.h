#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include "cluster/pool.h"
#include "runtime/notifier.h"

namespace penumbra::cluster {

/// Sends OPTIONS to every local node at an interval. A node is down when it refuses connections or leaves a probe
/// unanswered for six intervals. It counts intervals, so a pause of this process marks nothing down.
/// Lives on the shard of its pool.
class FailureDetector {
  public:
    using OnNode = std::function<void(const Endpoint& node, bool is_up)>;

    /// `changed` is notified when is_down() changes.
    FailureDetector(Nanos interval, OnNode on_node, const Notifier& changed)
        : interval_(interval), on_node_(std::move(on_node)), changed_(changed) {}

    void on_down(std::function<void()> listener) { on_down_ = std::move(listener); }
    /// Called with a node that answers, when the Link needs a greeting.
    void on_slow(std::function<void(const Endpoint&)> listener) { on_slow_ = std::move(listener); }
    void start(Pool& pool);
    void stop();
    /// Probes all nodes now. Unless one answers within `patience`, the cluster is down until one does.
    Task<void> check(Nanos patience);
    /// True if the node has answered a probe at once, within `recently`. A late answer, as after a pause,
    /// says nothing about its other connections yet.
    bool has_answered(const Endpoint& node, Nanos recently) const;
    /// True if no node is up. Any thread.
    bool is_down() const { return is_down_.load(std::memory_order_relaxed); }

  private:
    class Probe;

    void tick();
    void mark_down();
    void update(Probe& probe, bool is_up);

    const Nanos interval_;
    const OnNode on_node_;
    const Notifier& changed_;
    std::function<void()> on_down_;
    std::function<void(const Endpoint&)> on_slow_;
    Pool* pool_ = nullptr;
    TimerId timer_ = 0;
    std::vector<std::shared_ptr<Probe>> probes_;
    std::vector<OneShot<bool>> checks_;
    std::atomic<bool> is_down_{false};
};

}  // namespace penumbra::cluster
