#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "control/model/migration.h"
#include "control/model/workflow.h"
#include "sync/rows/report.h"
#include "sync/throttle/job_pace.h"

namespace penumbra::control {

/// One command as the audit log has it. Written when it begins, completed when it ends: one without an outcome was cut
/// off.
struct AuditEntry {
    std::uint64_t id = 0;
    WallMicros at = 0;
    std::string migration;
    std::string command;  ///< create, edit, delete, switch, reverse, complete, cancel, copy, verify, and of a
                          ///< job pause, resume, pace, stop
    std::optional<routing::Phase> from;
    std::optional<routing::Phase> to;
    std::vector<GateResult> gates;
    bool forced = false;
    std::string reason;
    std::string outcome;  ///< started, done, refused, failed, stopped, pending, interrupted
    std::string error;
    std::optional<std::uint64_t> epoch;
    std::optional<Nanos> wait;
    std::uint64_t held_requests = 0;
    std::string by = {};     ///< the operator whose token it was; empty: not known
    std::string facts = {};  ///< of a change to target_only: see completion_facts()
};

/// A copy, verify or cleanup as it is stored.
struct JobRecord {
    JobId id;
    JobKind kind = JobKind::copy;
    bool repair = false;
    routing::ScopeId scope;
    std::string migration;
    JobState state = JobState::running;
    WallMicros started_at = 0;
    std::optional<WallMicros> finished_at;
    std::uint64_t done = 0;
    std::uint64_t total = 0;
    sync::Report report;
    std::string error;
    sync::PaceOrder pace = {};                  ///< set by begin_job() and set_job_pace(); cleared when the job ends
    std::vector<std::string> kept_tables = {};  ///< of a cleanup, as keyspace.table
};

}  // namespace penumbra::control
