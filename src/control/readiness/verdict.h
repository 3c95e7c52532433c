#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "control/model/listing.h"
#include "control/model/unmeasured.h"
#include "control/model/workflow.h"

namespace penumbra::control {

/// A gate that names its first problems and `remedy`, or that is open with the text `otherwise`. It is unmeasured
/// if all problems are.
inline GateResult gate_with(MoveGate gate, std::vector<std::string> problems, std::string_view remedy,
                            std::string otherwise) {
    constexpr std::size_t kShown = 5;
    if (problems.empty()) return {gate, true, std::move(otherwise)};
    std::ranges::sort(problems);
    auto first = problems.front();
    std::erase_if(problems, [](const std::string& one) { return is_unmeasured(one); });
    if (problems.empty()) return {gate, false, std::move(first)};
    const auto repeated = std::ranges::unique(problems);
    problems.erase(repeated.begin(), repeated.end());
    return {gate, false, fmt::format("{}. {}", first_items(problems, kShown), remedy)};
}

/// Adds the verdict of a further check of the same gate. A closed gate shows only its problems, and a
/// measured problem counts more than an unmeasured one.
inline void add_verdict(GateResult& gate, const GateResult& further) {
    if (further.detail.empty() || (!gate.passed && (further.passed || is_unmeasured(further)))) return;
    gate.detail = gate.passed == further.passed && !is_unmeasured(gate)
                      ? fmt::format("{}. Also, {}", gate.detail, further.detail)
                      : further.detail;
    gate.passed = further.passed;
    if (further.remedy != Remedy::usual) gate.remedy = further.remedy;
}

}  // namespace penumbra::control
