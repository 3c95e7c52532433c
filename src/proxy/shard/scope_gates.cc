#include "proxy/shard/scope_gates.h"

namespace penumbra::proxy {

ScopeGate& ScopeGates::find_or_add(routing::ScopeId scope) {
    constexpr std::size_t kGatesByNumber = 65536;
    auto& gate = gates_[scope];
    const auto number = static_cast<std::size_t>(scope.value());
    if (number < kGatesByNumber) {
        if (by_number_.size() <= number) by_number_.resize(number + 1);
        by_number_[number] = &gate;
    }
    return gate;
}

void ScopeGates::add_failures(std::map<routing::ScopeId, ScopeErrors>& sum) const {
    for (const auto& [scope, gate] : gates_) {
        if (gate.failures() == 0 && gate.refusals() == 0) continue;
        sum[scope].failures += gate.failures();
        sum[scope].refusals += gate.refusals();
    }
}

void ScopeGates::add_outcomes(std::map<routing::ScopeId, ScopeOutcomes>& sum, Nanos slow_after) {
    for (auto& [scope, gate] : gates_) gate.add_outcomes(sum[scope], slow_after);
}

}  // namespace penumbra::proxy
