#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "control/model/workflow.h"

/// A gate or check is *unmeasured* if a cluster has not answered its question, and may do so later. Such a gate is
/// closed, and names no fault. Its detail carries that state, so the state reaches every place that shows or stores it.
namespace penumbra::control {

bool may_answer_later(const Error& error);
/// The detail for a question about `subject` that ended with `error`. It is unmeasured if may_answer_later().
std::string without_answer(std::string_view subject, const Error& error);
bool is_unmeasured(std::string_view detail);
inline bool is_unmeasured(const GateResult& gate) {
    return is_unmeasured(gate.detail);
}

/// The closed gate that explains a refusal, or null. If it is unmeasured, another attempt may succeed.
const GateResult* deciding_gate(const std::vector<GateResult>& gates);

}  // namespace penumbra::control
