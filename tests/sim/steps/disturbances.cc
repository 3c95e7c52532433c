#include "sim/steps/disturbances.h"

#include <algorithm>
#include <thread>

#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

void Disturbances::mark(std::string_view subject) {
    mark_survivable();
    for (const auto side : routing::kSides) {
        auto& from = spared_from_[static_cast<std::size_t>(side)];
        if (subject != to_string(other(side))) from = std::max<Nanos>(from, elapsed() + kRecovery);
    }
}

void Disturbances::mark_survivable() {
    calm_from_ = std::max<Nanos>(calm_from_, elapsed() + kRecovery);
    last_event_ = elapsed();
}

void Disturbances::begin(Fault fault) {
    faults_.push_back(std::move(fault));
    last_event_ = elapsed();
}

void Disturbances::end(std::string_view subject) {
    const auto fault = std::ranges::find(faults_, subject, &Fault::subject);
    fault->end();
    if (fault->stalls_proxy) stalled_until_ = elapsed();
    fault->is_survivable ? mark_survivable() : mark(subject);
    faults_.erase(fault);
}

void Disturbances::finish_step() {
    std::vector<std::string> due;
    for (auto& fault : faults_) {
        if (fault.steps_left-- == 0) due.push_back(fault.subject);
    }
    for (const auto& subject : due) end(subject);
}

void Disturbances::end_all() {
    for (auto& fault : faults_) fault.steps_left = 0;
    finish_step();
}

bool Disturbances::has_fault(std::string_view subject) const {
    return std::ranges::find(faults_, subject, &Fault::subject) != faults_.end();
}

bool Disturbances::was_spared_since(routing::Side side, Nanos time) const {
    const auto spares = [side](const Fault& fault) {
        return fault.is_survivable || fault.subject == to_string(other(side));
    };
    return time >= spared_from_[static_cast<std::size_t>(side)] && std::ranges::all_of(faults_, spares);
}

bool Disturbances::was_proxy_stalled_since(Nanos time) const {
    return time <= stalled_until_ || std::ranges::any_of(faults_, &Fault::stalls_proxy);
}

void Disturbances::await_calm() const {
    std::this_thread::sleep_for(calm_from_ - elapsed());
}

}  // namespace penumbra::sim::rounds
