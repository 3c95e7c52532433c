#include "sync/scan/read_method.h"

#include <algorithm>
#include <chrono>

namespace penumbra::sync {

void MethodChooser::Cost::add(double ring_share, Nanos took) {
    constexpr double kDecay = 0.875;
    seconds = kDecay * seconds + std::chrono::duration<double>(took).count();
    share = kDecay * share + ring_share;
}

void MethodChooser::record(ReadMethod method, double ring_share, Nanos took) {
    of(method).cost.add(ring_share, took);
}

double MethodChooser::weighted_cost(ReadMethod method) const {
    // A full read sends other tenants' rows over a link that may be billed, so it must be much faster.
    constexpr double kFullReadPenalty = 2;
    const auto cost = of(method).cost.value();
    if (method == ReadMethod::keys) return cost + listing_.value();
    return method == ReadMethod::full ? kFullReadPenalty * cost : cost;
}

ReadMethod MethodChooser::best() const {
    auto best = ReadMethod::keys;
    for (const auto method : {ReadMethod::filter, ReadMethod::full}) {
        if (of(method).stage == Stage::measured && weighted_cost(method) < weighted_cost(best)) best = method;
    }
    return best;
}

std::optional<MethodChooser::Probe> MethodChooser::start_probe() {
    constexpr double kFirstProbe = 256, kSecondProbe = 2048;
    for (const auto method : {ReadMethod::filter, ReadMethod::full}) {
        auto& state = of(method);
        if (state.is_probing || state.stage > Stage::promising) continue;
        state.is_probing = true;
        return Probe{method, state.stage == Stage::untried ? kFirstProbe : kSecondProbe};
    }
    return std::nullopt;
}

void MethodChooser::record_probe(ReadMethod method, double ring_share, Nanos took) {
    // The first probe also prepares its statement, and has few rows for the fixed cost of a request.
    constexpr double kFirstProbeAllowance = 16;
    auto& state = of(method);
    state.is_probing = false;
    state.cost = {};
    state.cost.add(ring_share, took);
    if (state.stage == Stage::promising) {
        state.stage = Stage::measured;
    } else if (state.stage == Stage::untried) {
        const bool may_win = weighted_cost(method) < kFirstProbeAllowance * weighted_cost(best());
        state.stage = may_win ? Stage::promising : Stage::ruled_out;
    }
}

bool MethodChooser::is_probing() const {
    return std::ranges::any_of(methods_, &Method::is_probing);
}

}  // namespace penumbra::sync
