#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "control/checks/left_behind.h"
#include "control/model/expectation.h"
#include "control/model/workflow.h"
#include "sync/sample/sample_size.h"

namespace penumbra::control {

struct ChangeOrder {
    std::string migration;  ///< its name, or a tenant that it alone moves
    Command command = Command::switch_;
    std::optional<routing::Phase> to;
    bool dry_run = false;
    bool force = false;
    std::string reason;
    std::string by = {};                                ///< who orders it, for the audit log; empty: not known
    sync::SampleSize sample = sync::SampleSize::dense;  ///< before a change of the primary
    Expectation expectation = std::nullopt;
    std::optional<JobId> comparison = std::nullopt;  ///< see ChangeReport
};

struct ChangeReport {
    std::string migration;
    routing::Phase from = routing::Phase::source_only;
    routing::Phase to = routing::Phase::source_only;
    routing::Epoch epoch{0};
    Nanos wait{0};
    std::uint64_t held_requests = 0;
    bool dry_run = false;
    std::vector<GateResult> gates;
    /// For target_only: rows of its tenants that the source keeps, in tables that the migration does not cover.
    std::vector<Remaining> left_on_source;
    /// For target_only: the command's verify, if it outlasts the request. An order that names it continues the command.
    std::optional<JobId> comparison = std::nullopt;
    /// Why nothing was changed; the gates then say more.
    std::optional<Error> refusal;

    Situation situation() const {
        Situation present{.phase = from, .closed_gates = std::set<std::string>()};
        for (const auto& gate : gates) {
            if (!gate.passed) present.closed_gates->emplace(to_string(gate.gate));
        }
        return present;
    }
};

}  // namespace penumbra::control
