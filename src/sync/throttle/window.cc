#include "sync/throttle/window.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace penumbra::sync {

namespace {

/// A percentile of fewer requests is the latency of one of them.
constexpr std::uint64_t kFewestRequests = 50;
/// The time at the cluster is a difference of two noisy figures, so it counts as at least this.
constexpr Nanos kLeastServiceTime = Millis(2);
constexpr Nanos kAssumedServiceTime = Millis(5);
constexpr int kUpdatesPerStep = 3;
constexpr int kUpdatesAlone = 4;
constexpr int kUpdatesUntilRetry = 240;

long long ceil_millis(Nanos duration) {
    return std::chrono::ceil<Millis>(duration).count();
}

}  // namespace

Window::Window(Nanos round_trip) : stretch_(1 + std::chrono::duration<double>(round_trip) / kAssumedServiceTime) {}

void Window::update(const Measurement& measured, const Limits& limits) {
    const bool has_work = measured.background_requests > 0;
    const auto service = has_work ? std::max(measured.background_mean - measured.round_trip, Nanos(0)) : Nanos(0);
    if (has_work) {
        const auto on_link = std::chrono::duration<double>(measured.round_trip) / std::max(service, kLeastServiceTime);
        // It shrinks to what was on the link, the rate times the round trip. A jump to the ratio would oscillate.
        stretch_ =
            1 + on_link > stretch_ ? std::min(1 + on_link, stretch_ * 4) : 1 + stretch_ * on_link / (1 + on_link);
    }
    // A histogram's bucket is an eighth of its value wide.
    const auto allowed_p99 = std::max(measured.round_trip * 9 / 8 + limits.application_p99, inherent_.application_p99);
    // While background requests pass without a queue, they are not what applications wait for.
    const bool delays_applications = measured.application_requests >= kFewestRequests &&
                                     measured.application_p99 > allowed_p99 && service > limits.application_p99 / 4;
    const bool is_slow = service > std::max(limits.background_mean, inherent_.background_mean);
    const bool was_delaying = std::exchange(delays_applications_, delays_applications);
    is_slow_ = is_slow;
    why_.clear();
    if (!delays_applications && !is_slow) return grow();
    // One bad interval may be a pause of a JVM.
    if (!is_slow && !was_delaying) return;
    if (delays_applications)
        why_ =
            fmt::format("p99 is {} ms, limit {} ms", ceil_millis(measured.application_p99), ceil_millis(allowed_p99));
    if (load_ == 1) {
        if (delays_applications)
            alone_.application_p99 = std::max(alone_.application_p99, measured.application_p99 * 5 / 4);
        if (is_slow) alone_.background_mean = std::max(alone_.background_mean, service * 2);
        if (++updates_alone_ % kUpdatesAlone == 0) inherent_ = alone_;
    }
    back_off();
}

void Window::back_off() {
    safe_load_ = load_ = std::max<std::size_t>(load_ / 2, 1);
    calm_updates_ = 0;
}

void Window::grow() {
    if (load_ < safe_load_) {
        load_ = std::min(load_ * 2, safe_load_);
    } else if (++calm_updates_ >= kUpdatesPerStep) {
        calm_updates_ = 0;
        safe_load_ = load_ = std::min(load_ + std::max<std::size_t>(load_ / 4, 2), kMaxLoad);
    }
    // The cluster takes all the load again, so what was slow in it may be over.
    if (load_ == kMaxLoad && ++updates_at_most_ % kUpdatesUntilRetry == 0) inherent_ = alone_ = {Nanos(0), Nanos(0)};
}

void Window::restart() {
    *this = {};
    load_ = 1;
}

std::size_t Window::load(std::size_t least) const {
    return is_slow_ || load_ < safe_load_ ? load_ : std::max(load_, least);
}

}  // namespace penumbra::sync
