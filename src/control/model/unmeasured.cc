#include "control/model/unmeasured.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "sync/io/requester.h"

namespace penumbra::control {

namespace {

constexpr std::string_view kUnmeasuredPrefix = "could not be measured";

/// A slow cluster can close these gates too, and they open with time or with a job of Penumbra's own.
bool may_open_later(const GateResult& closed) {
    constexpr std::array kLateGates{MoveGate::copied,          MoveGate::verified,       MoveGate::in_step,
                                    MoveGate::journal_drained, MoveGate::no_job_running, MoveGate::indexes_built};
    constexpr std::array kRoutineRemedies{Remedy::usual, Remedy::await_job, Remedy::copy, Remedy::repair};
    return std::ranges::contains(kLateGates, closed.gate) && std::ranges::contains(kRoutineRemedies, closed.remedy);
}

}  // namespace

bool may_answer_later(const Error& error) {
    return sync::classify(error) == sync::Failure::passing;
}

std::string without_answer(std::string_view subject, const Error& error) {
    if (!may_answer_later(error)) return fmt::format("{} cannot be checked: {}", subject, error.what);
    return fmt::format("{}: the check of {} {} ({})", kUnmeasuredPrefix, subject,
                       sync::is_late(error) ? "timed out" : "got no answer", error.what);
}

bool is_unmeasured(std::string_view detail) {
    return detail.starts_with(kUnmeasuredPrefix);
}

const GateResult* deciding_gate(const std::vector<GateResult>& gates) {
    const GateResult* measured = nullptr;
    const GateResult* unmeasured = nullptr;
    for (const auto& gate : gates) {
        auto& first = is_unmeasured(gate) ? unmeasured : measured;
        if (!gate.passed && first == nullptr) first = &gate;
    }
    return measured == nullptr || (unmeasured != nullptr && may_open_later(*measured)) ? unmeasured : measured;
}

}  // namespace penumbra::control
