#include "control/monitors/clock_watch.h"

#include <algorithm>

namespace penumbra::control {

using routing::Side;

namespace {

/// Servers tell milliseconds, rounded down.
constexpr Nanos kResolution = Millis(1);
/// A node's clock may fall behind by this much between two measurements.
constexpr Nanos kDrift = Micros(500);
/// The best of a few answers, unless one is this good.
constexpr int kProbes = 3;
constexpr Nanos kSharp = Millis(5);
/// What leaves more open than this, and twice as much as the reading before, is not believed over that for a while.
constexpr Nanos kBlurred = Millis(20);
constexpr Nanos kTrusted = Seconds(60);
/// How often it is looked whether the host's clock was set, and what counts as that.
constexpr Nanos kLook = Millis(250);
constexpr Nanos kSet = Millis(2);
/// Writes may get a wrong time while a step is judged, so a silent cluster must not delay that for long.
constexpr Nanos kStepTimeout = Millis(750);
/// The interval while the time is disputed, which pauses the replay, or while a cluster that is up has no reading.
constexpr Nanos kUrgentEvery = Seconds(1);

double seconds(Nanos duration) {
    return std::chrono::duration<double>(duration).count();
}

}  // namespace

Task<Result<ClockReading>> read_clock(ClusterView* cluster, Deadline by) {
    const auto& clock = Shard::here().clock();
    const auto asked = clock.now();
    auto answer = co_await cluster->clock(by);
    // The way there and back by the clock that nobody sets.
    const auto answered = clock.now();
    const auto offset = host_offset(clock);
    const Nanos wall = answered.time_since_epoch() + offset;
    CO_TRY(const auto told, std::move(answer));
    const auto half = (answered - asked) / 2;
    co_return ClockReading{Micros(told) - (wall - half), half + kResolution, answered, offset};
}

Task<Result<ClockReading>> read_sharply(ClusterView* cluster, Deadline by) {
    auto best = co_await read_clock(cluster, by);
    for (int probe = 1; probe < kProbes && best && best.value().uncertainty > kSharp; ++probe) {
        auto next = co_await read_clock(cluster, by);
        if (next && next.value().uncertainty < best.value().uncertainty) best = std::move(next);
    }
    co_return best;
}

namespace {

void refer_to(Nanos offset, std::optional<ClockReading>& reading) {
    if (!reading) return;
    reading->ahead -= offset - reading->host_offset;
    reading->host_offset = offset;
}

ClockRange range_of(const ClockReading& reading) {
    const auto offset = reading.ahead + reading.host_offset;
    return {offset - reading.uncertainty + kResolution, offset + reading.uncertainty};
}

bool is_worse(const ClockReading& reading, const ClockReading& before, Nanos allowed_skew) {
    // A slow answer cannot explain such a difference, so the earlier reading is outdated.
    if (std::chrono::abs(reading.ahead - before.ahead) > allowed_skew + reading.uncertainty + before.uncertainty)
        return false;
    return reading.uncertainty > std::max(kBlurred, before.uncertainty * 2) && reading.at - before.at < kTrusted;
}

}  // namespace

ClockWatch::ClockWatch(ClusterView& source, ClusterView& target, proxy::DataPlane& data_plane, Options options)
    : clusters_{&source, &target},
      data_plane_(data_plane),
      options_(options),
      nodes_{NodeClocks(source), NodeClocks(target)} {}

Task<void> ClockWatch::measure() {
    co_await set_own_clock();
    co_await measure_nodes();
    co_await lead_on();
}

Task<void> ClockWatch::read_and_steer(Nanos timeout) {
    const auto by = Deadline::in(Shard::here().clock(), timeout);
    std::vector<Task<Result<ClockReading>>> both;
    for (auto* cluster : clusters_) both.push_back(read_sharply(cluster, by));
    const auto read = co_await when_all(std::move(both));
    shift_readings();
    Readings fresh;
    for (const auto side : routing::kSides) {
        const auto at = static_cast<std::size_t>(side);
        if (!read[at]) continue;
        fresh[at] = read[at].value();
        refer_to(host_offset_, fresh[at]);
        if (readings_[at] && is_worse(*fresh[at], *readings_[at], options_.allowed_skew)) continue;
        readings_[at] = fresh[at];
        judge(side);
    }
    if (!follow_host(readings_) && (fresh[0] || fresh[1])) {
        if (follow_host(fresh)) {
            // The steady clock of a paused machine has lost time, so the earlier readings are wrong.
            readings_ = fresh;
        } else {
            refused_offset_ = host_offset_;
        }
    }
    take_clusters_time(fresh);
    check_first_time();
    warn_of_host();
}

Nanos ClockWatch::host_ahead() const {
    const auto ahead = options_.own_clock ? host_offset_ - options_.own_clock->offset() : Nanos(0);
    return std::chrono::abs(ahead) < kSet ? Nanos(0) : ahead;
}

bool ClockWatch::follow_host(const Readings& readings) {
    const auto step = host_ahead();
    if (step == Nanos(0)) return true;
    const auto allows = [&](const std::optional<ClockReading>& reading) {
        return !reading || std::chrono::abs(reading->ahead) <=
                               std::max(std::chrono::abs(reading->ahead + step), options_.allowed_skew);
    };
    if (!std::ranges::all_of(readings, allows)) return false;
    options_.own_clock->set_offset(host_offset_);
    refused_offset_.reset();
    if (std::chrono::abs(step) > options_.allowed_skew)
        log_.info("Penumbra follows a step of this host's clock", {kv("step_seconds", seconds(step))});
    return true;
}

void ClockWatch::take_clusters_time(const Readings& fresh) {
    if (!options_.own_clock || !fresh[0] || !fresh[1]) return;
    const auto earlier = std::min(fresh[0]->ahead, fresh[1]->ahead);
    const auto later = std::max(fresh[0]->ahead, fresh[1]->ahead);
    const auto step = earlier + host_ahead();
    const auto uncertainty = std::max(fresh[0]->uncertainty, fresh[1]->uncertainty);
    // A lead would do for timestamps, but the next process must date the journal's entries as this one does.
    if (later - earlier > options_.allowed_skew || std::chrono::abs(step) <= options_.allowed_skew + uncertainty)
        return;
    // The lead covers the later one.
    options_.own_clock->set_offset(host_offset_ + earlier);
    refused_offset_ = host_offset_;
    log_.warn("both clusters agree on another time, so Penumbra takes theirs", {kv("step_seconds", seconds(step))});
}

void ClockWatch::check_first_time() {
    if (!options_.own_clock || trust_ == Trust::checked || (!readings_[0] && !readings_[1])) return;
    const auto confirms_host = [this](const std::optional<ClockReading>& reading) {
        return reading && std::chrono::abs(reading->ahead) <= options_.allowed_skew + reading->uncertainty;
    };
    const bool is_host_right = std::ranges::any_of(readings_, confirms_host);
    if (is_host_right || (readings_[0] && readings_[1])) {
        if (trust_ == Trust::disputed && is_host_right) options_.own_clock->set_offset(host_offset_);
        if (trust_.exchange(Trust::checked) == Trust::disputed) dispute_ended_.notify();
        return;
    }
    if (trust_.exchange(Trust::disputed) == Trust::disputed) return;
    const auto ahead = (readings_[0] ? readings_[0] : readings_[1])->ahead;
    const Nanos host_age = Micros(options_.own_clock->host_micros() - options_.written_at);
    const bool keeps_host = host_age >= Nanos(0) && host_age + ahead + options_.allowed_skew < Nanos(0);
    if (!keeps_host) {
        options_.own_clock->set_offset(host_offset_ + ahead);
        refused_offset_ = host_offset_;
    }
    log_.warn("replay paused: this host's clock disagrees with the only cluster that responds; check chrony or NTP",
              {kv("cluster_ahead_seconds", seconds(ahead)), kv("uses", keeps_host ? "host" : "cluster")});
}

void ClockWatch::follow_other_proxies() {
    if (!is_disputed() || !options_.proxies_ahead || host_ahead() <= Nanos(0)) return;
    const auto proxies = options_.proxies_ahead();
    if (proxies <= Nanos(0) || std::chrono::abs(host_ahead() - proxies) > options_.allowed_skew) return;
    options_.own_clock->set_offset(host_offset_);
    refused_offset_.reset();
    log_.warn("another proxy's clock agrees with this host's, so Penumbra uses that time");
}

void ClockWatch::warn_of_host() {
    if (host_ahead() == Nanos(0)) return;
    log_.limited(host_limit_, Shard::here().clock().now())
        .warn("this host's clock disagrees with the clusters, so Penumbra does not follow it; check chrony or NTP",
              {kv("host_ahead_seconds", seconds(host_ahead()))});
}

Nanos ClockWatch::own_offset() const {
    return options_.own_clock ? options_.own_clock->offset() : host_offset_;
}

Nanos ClockWatch::fleet_lead() const {
    const auto proxies = options_.proxies_ahead ? options_.proxies_ahead() : Nanos(0);
    return proxies <= kMostLead ? proxies : Nanos(0);
}

bool ClockWatch::has_new_mixed_writes() const {
    return !asks_all_nodes_ && options_.has_mixed_writes && options_.has_mixed_writes();
}

Task<void> ClockWatch::measure_nodes() {
    asks_all_nodes_ = asks_all_nodes_ || has_new_mixed_writes();
    const auto by = Deadline::in(Shard::here().clock(), options_.probe_timeout);
    const auto ours = own_offset() + fleet_lead();
    std::vector<Task<Unit>> both;
    for (std::size_t side = 0; side < nodes_.size(); ++side) {
        const bool differs = readings_[side] && !range_of(*readings_[side]).overlaps({ours, ours});
        if (asks_all_nodes_ || differs || nodes_[side].differs_from(ours)) {
            both.push_back(nodes_[side].measure(by));
        } else {
            nodes_[side] = NodeClocks(*clusters_[side]);  // Its ranges would get stale.
        }
    }
    co_await when_all(std::move(both));
}

proxy::ClockLead ClockWatch::lead_of(std::size_t side) const {
    const auto shared = fleet_lead();
    if (!readings_[side]) return {shared, shared};
    const auto own = own_offset();
    const auto [fastest, slowest] = nodes_[side].extremes(range_of(*readings_[side]), own, 2 * options_.allowed_skew);
    if (!fastest.overlaps({own - kMostLead, own + kMostLead})) return {shared, shared};
    // The error of a measurement must not move timestamps while the clocks may be equal.
    const bool agrees = fastest.overlaps({own + shared, own + shared});
    return {agrees ? shared : fastest.high - own, slowest - own - kDrift};
}

Task<void> ClockWatch::lead_on() {
    follow_other_proxies();
    const proxy::ClockLeads leads{lead_of(0), lead_of(1)};
    if (leads == leads_) co_return;
    leads_ = leads;
    co_await data_plane_.lead_timestamps(leads);
}

void ClockWatch::shift_readings() {
    host_offset_ = host_offset(Shard::here().clock());
    for (auto& reading : readings_) refer_to(host_offset_, reading);
}

Task<void> ClockWatch::follow_own_clock() {
    const bool was_set = std::chrono::abs(host_offset(Shard::here().clock()) - host_offset_) >= kSet;
    if (was_set) shift_readings();
    const bool is_refused = refused_offset_ && std::chrono::abs(*refused_offset_ - host_offset_) < kSet;
    const bool is_undecided = host_ahead() != Nanos(0) && !is_refused;
    if (is_undecided && !follow_host(readings_))
        co_await read_and_steer(std::min(kStepTimeout, options_.probe_timeout));
    if (was_set || is_undecided || options_.proxies_ahead) co_await lead_on();
}

void ClockWatch::judge(Side side) {
    const auto at = static_cast<std::size_t>(side);
    const auto& reading = *readings_[at];
    const bool apart = std::max(reading.ahead, -reading.ahead) > options_.allowed_skew + reading.uncertainty;
    if (apart && !warned_[at]) {
        log_.warn(
            "clock skew between a cluster and this host exceeds the limit, so phase changes that check the clocks are "
            "refused; synchronise the clocks of its nodes and of this host (chrony, NTP)",
            {kv("cluster", routing::to_string(side)), kv("ahead_seconds", seconds(reading.ahead)),
             kv("allowed_seconds", seconds(options_.allowed_skew))});
    }
    if (!apart && warned_[at])
        log_.info("clock skew between a cluster and this host is within the limit again",
                  {kv("cluster", routing::to_string(side))});
    warned_[at] = apart;
}

bool ClockWatch::is_due(SteadyTime measured_at) const {
    // A cluster that was down at the start may be a primary, and its writes require its time.
    const auto is_new = [this](Side side) {
        const auto at = static_cast<std::size_t>(side);
        return !readings_[at] && !clusters_[at]->live_nodes().empty();
    };
    const bool is_urgent = is_disputed() || std::ranges::any_of(routing::kSides, is_new);
    const auto age = Shard::here().clock().now() - measured_at;
    return has_new_mixed_writes() || age >= (is_urgent ? kUrgentEvery : options_.every);
}

Task<void> ClockWatch::run(ClockWatch* self) {
    while (!self->stop_.requested()) {
        co_await self->measure();
        // A clock drifts, or is set, and nobody tells.
        const auto measured_at = Shard::here().clock().now();
        while (!self->stop_.requested() && !self->is_due(measured_at)) {
            co_await sleep(std::min(kLook, self->options_.every), &self->stop_);  // ends with stop()
            co_await self->follow_own_clock();
        }
    }
}

void ClockWatch::start() {
    gate_.spawn(run(this));
}

Task<void> ClockWatch::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

void ClockWatch::collect(metrics::MetricWriter& out) const {
    for (const auto side : routing::kSides) {
        const auto& reading = readings_[static_cast<std::size_t>(side)];
        if (!reading) continue;
        out.gauge("penumbra_cluster_clock_ahead_seconds", "How far the cluster's clock is ahead of this host's.",
                  seconds(reading->ahead), {{"cluster", routing::to_string(side)}});
        out.gauge("penumbra_cluster_clock_uncertainty_seconds", "Maximum error of the last clock measurement.",
                  seconds(reading->uncertainty), {{"cluster", routing::to_string(side)}});
        out.gauge("penumbra_timestamp_lead_seconds",
                  "How far the timestamps that Penumbra gives to writes of this primary are ahead of its own clock.",
                  seconds(leads_[static_cast<std::size_t>(side)].fastest), {{"cluster", routing::to_string(side)}});
    }
}

}  // namespace penumbra::control
