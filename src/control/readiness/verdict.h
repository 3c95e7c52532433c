#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "control/model/listing.h"
#include "control/model/workflow.h"

namespace penumbra::control {

/// A gate that names its first problems and `remedy`, or that is open with the text `otherwise`.
inline GateResult gate_with(MoveGate gate, std::vector<std::string> problems, std::string_view remedy,
                            std::string otherwise) {
    constexpr std::size_t kShown = 5;
    if (problems.empty()) return {gate, true, std::move(otherwise)};
    std::ranges::sort(problems);
    const auto repeated = std::ranges::unique(problems);
    problems.erase(repeated.begin(), repeated.end());
    return {gate, false, fmt::format("{}. {}", first_items(problems, kShown), remedy)};
}

/// Adds the verdict of a further check of the same gate. A closed gate shows only its problems.
inline void add_verdict(GateResult& gate, const GateResult& further) {
    if (further.detail.empty() || (further.passed && !gate.passed)) return;
    gate.detail =
        gate.passed == further.passed ? fmt::format("{}. Also, {}", gate.detail, further.detail) : further.detail;
    gate.passed = further.passed;
    if (further.remedy != Remedy::usual) gate.remedy = further.remedy;
}

}  // namespace penumbra::control
