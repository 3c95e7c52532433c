#pragma once

#include <array>
#include <optional>
#include <string>

#include "control/model/migration.h"
#include "control/model/takeover.h"
#include "control/model/verify_plan.h"
#include "journal/journal.h"

namespace penumbra::control {

/// Whether the shadow has every acknowledged write.
enum class SyncState : std::uint8_t { none, not_copied, in_step, behind, unknown };
/// The worst first.
enum class Severity : std::uint8_t { down, trouble, busy, ok, done };
enum class ClusterState : std::uint8_t { up, down, replaced, retired };

std::string_view to_string(SyncState state);
std::string_view to_string(Severity severity);
std::string_view to_string(ClusterState state);

struct HealthFacts {
    struct Job {
        JobKind kind = JobKind::copy;
        bool is_paused = false;

        std::string waits = {};
        bool has_differences = false;  ///< see sync::Progress
        std::optional<double> seconds_left = std::nullopt;
    };

    WallMicros now = 0;
    std::array<ClusterState, 2> clusters = {};  ///< by Side
    std::array<journal::Owed, 2> pending = {};  ///< by Side
    bool is_failing_over = false;
    std::uint64_t at_risk_listed = 0;
    std::uint64_t client_errors = 0;
    std::optional<Job> job = std::nullopt;
    bool awaits_journal = false;
    bool is_deposed = false;            ///< this proxy may no longer lead its fleet
    std::string missing_table = {};     ///< one of the migration that the shadow lacks
    bool awaits_table = false;          ///< a schema change of one is pending for the shadow
    bool awaits_roles = false;          ///< a role change is pending for the shadow
    std::uint64_t soaking_rollout = 0;  ///< the id of the rollout that watches it, or 0
    std::string dispute = {};           ///< see TableWatch::dispute_of()
    std::uint64_t lost_ttls = 0;        ///< see sync::KeyOnlyEnds::lost()
    std::string overdue_expiry = {};    ///< see control::overdue_expiry()
    TakeoverPtr takeover = nullptr;     ///< see takeover_of()
    /// What closed `schemas_agree` last, if this process has not loaded the primary's schema.
    std::string last_schema_difference = {};
    std::string closed_by_record = {};  ///< see RecordWatch::closure_of()
    bool schema_refuses_copy = false;   ///< the copy has failed, and the schemas differ
};

/// A job that a migration requires to be proven whole.
enum class NextJob : std::uint8_t { none, copy, verify, repair };

/// The one answer about a migration. Gates, failover, status, metrics and the dashboard all read it.
struct Health {
    bool is_served = true;
    SyncState sync = SyncState::none;
    std::string unknown_reason;
    std::optional<WallMicros> unknown_since;
    /// The shadow and the journal have every acknowledged write. That also holds while only the primary is in doubt.
    bool is_whole = false;
    std::optional<double> rpo_seconds;  ///< age of the oldest acknowledged write that the shadow lacks
    std::uint64_t pending = 0;          ///< for the shadow
    std::uint64_t at_risk = 0;          ///< of these: a failover cannot apply them exactly
    std::uint64_t exposed = 0;  ///< of these: only the primary and the journal have them, and their site may be one
    std::uint64_t at_risk_listed = 0;
    std::uint64_t client_errors = 0;
    std::string overdue_expiry;  ///< why copied rows may outlive their TTL on the primary; empty if none do

    std::uint64_t reordered = 0;              ///< of `at_risk`: the shadow has them, but a list may have another order
    TakeoverPtr takeover;                     ///< null unless it is shadowed
    std::string why_not_armed;                ///< see control::why_not_armed(); set by HealthMonitor
    std::optional<FailoverOutlook> failover;  ///< empty unless it is shadowed; set by HealthMonitor
    bool awaits_roles = false;                ///< as in HealthFacts
    bool is_ready() const { return !takeover || takeover->is_ready(); }

    bool is_copied = false;    ///< the shadow has got the rows of every table
    bool is_verified = false;  ///< see control::is_verified()
    bool is_in_doubt = false;  ///< the clusters may differ, if only by a write that was not acknowledged
    bool is_primary_suspect = false;
    sync::Divergence divergence;     ///< not zero if the primary lacks writes that the whole shadow has
    bool has_newer_values = false;   ///< a plain repair would leave the known differences
    bool has_repair_failed = false;  ///< the last verify was a repair, and has left differences
    NextJob next_job = NextJob::none;
    std::optional<double> verify_seconds_left;     ///< by the running verify's own estimate
    bool starts_next_job = false;                  ///< Penumbra does that by itself now
    std::optional<WallMicros> starts_next_job_at;  ///< if only this time is missing for that

    Severity severity = Severity::ok;
    std::string summary;
    std::string next_action;  ///< empty, as `next_command`, if there is nothing to do
    std::string next_command;
    std::string other_command;  ///< the second way out, where an operator has to choose between the clusters
};

Health health_of(const Migration& migration, const HealthFacts& facts);

/// "the source lacks writes that the target has: 1 row or value only on the target, 3 only on the source, 0 changed".
std::string describe(const sync::Divergence& divergence, routing::Side primary);

/// "the failover at 2026-11-22T17:00:00Z may have lost writes: ..."
std::string describe(const UnsafeFailover& failover);

/// What is in doubt, why, and for how long. It walks every range in doubt, so it is not part of Health.
struct DoubtReport {
    std::string why;
    DoubtSize size;
};
std::optional<DoubtReport> report_doubts(const Migration& migration, const Health& health);

}  // namespace penumbra::control
