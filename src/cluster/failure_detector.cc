#include "cluster/failure_detector.h"

#include <algorithm>

#include "cql/protocol/requests.h"
#include "runtime/shard.h"

namespace penumbra::cluster {

class FailureDetector::Probe final : public Request {
  public:
    Probe(FailureDetector& detector, const Endpoint& to) : endpoint(to), detector_(detector) {}

    void send() {
        if (is_pending()) return;
        auto& pool = *detector_.pool_;
        if (!is_up) pool.node_is(endpoint, true);  // ends the pause between attempts to connect
        version_ = pool.topology()->newest_version;
        const auto sent = pool.submit(*this, Pool::KeyedPlacement{{version_}, &endpoint});
        if (!sent) on_failed(sent.error(), Applied::no);
    }
    void write_to(Bytes& out, std::int16_t stream) override {
        written_at_ = Shard::here().clock().now();
        cql::encode_options(out, {.version = version_, .stream = stream});
    }
    void on_reply(const cql::FrameView& /*frame*/) override {
        const auto now = Shard::here().clock().now();
        detector_.pool_->options().link->measured(now, now - written_at_);
        detector_.pool_->options().link->note_answer(endpoint, now, now - written_at_);
        answered_at = now;
        is_steady = now - written_at_ < detector_.interval_;
        // Cassandra sheds what has waited for 12 s, so a slow node responds within that time.
        constexpr Nanos kLongestQueue = Seconds(12);
        queue_intervals = std::min<Nanos>(2 * (now - written_at_), kLongestQueue) / detector_.interval_;
        detector_.update(*this, true);
    }
    void on_failed(const Error& error, Applied applied) override {
        // A lost connection may come back at once. A node that refuses our login is up.
        if (applied == Applied::no) detector_.update(*this, error.code == Errc::server);
    }

    const Endpoint endpoint;
    bool is_up = true;
    int silent_intervals = 0;
    std::int64_t queue_intervals = 0;  ///< the extra time of a node whose last answer was late
    SteadyTime answered_at;
    bool is_steady = false;  ///< the last answer came within an interval

  private:
    FailureDetector& detector_;
    cql::ProtocolVersion version_ = cql::ProtocolVersion::v4;
    SteadyTime written_at_;
};

void FailureDetector::start(Pool& pool) {
    pool_ = &pool;
    tick();
}

void FailureDetector::stop() {
    if (timer_ != 0) Shard::here().cancel(std::exchange(timer_, 0));
    probes_.clear();
}

void FailureDetector::tick() {
    constexpr int kSilentIntervals = 6;
    timer_ = Shard::here().call_in(interval_, [this] { tick(); });
    const auto topology = pool_->topology();
    if (!topology) return;
    const auto before = std::exchange(probes_, {});
    for (const auto& node : topology->nodes) {
        if (node.datacenter != topology->local_datacenter) continue;
        const auto known = std::ranges::find(before, node.endpoint, &Probe::endpoint);
        probes_.push_back(known != before.end() ? *known : std::make_shared<Probe>(*this, node.endpoint));
    }
    for (const auto& probe : probes_) probe->silent_intervals += probe->is_up ? 1 : 0;
    // The connections of a silent node are suspended only if another node can take its requests.
    const bool any_answers = std::ranges::any_of(
        probes_, [](const auto& one) { return one->is_up && one->is_steady && one->silent_intervals <= 2; });
    for (const auto& probe : probes_) {
        if (probe->is_up && probe->silent_intervals > kSilentIntervals + probe->queue_intervals) {
            update(*probe, false);
            if (any_answers) on_node_(probe->endpoint, false);
        }
        probe->send();
    }
    const auto latest = std::ranges::max_element(probes_, {}, [](const auto& one) { return one->answered_at; });
    if (on_slow_ && latest != probes_.end() && (*latest)->is_up &&
        pool_->options().link->take_greeting_turn(Shard::here().clock().now()))
        on_slow_((*latest)->endpoint);
}

void FailureDetector::update(Probe& probe, bool is_up) {
    const bool was_up = std::exchange(probe.is_up, is_up);
    if (!is_up) {
        if (std::ranges::none_of(probes_, &Probe::is_up)) mark_down();
        return;
    }
    probe.silent_intervals = 0;
    if (is_down_.exchange(false)) changed_.notify();
    for (const auto& check : std::exchange(checks_, {})) check.set(true);
    if (!was_up) on_node_(probe.endpoint, true);
}

Task<void> FailureDetector::check(Nanos patience) {
    if (probes_.empty()) co_return;
    const OneShot<bool> answered;
    std::erase_if(checks_, [](const auto& one) { return one.is_set(); });
    checks_.push_back(answered);
    for (const auto& probe : probes_) probe->send();
    const auto timer = Shard::here().call_in(patience, [this, answered] {
        if (!answered.is_set()) mark_down();
        answered.set(false);
    });
    co_await answered;
    Shard::here().cancel(timer);
}

bool FailureDetector::has_answered(const Endpoint& node, Nanos recently) const {
    return std::ranges::any_of(probes_, [&](const auto& probe) {
        return probe->endpoint == node && probe->is_steady && Shard::here().now() - probe->answered_at < recently;
    });
}

void FailureDetector::mark_down() {
    if (is_down_.exchange(true)) return;
    changed_.notify();
    if (on_down_) on_down_();
}

}  // namespace penumbra::cluster
