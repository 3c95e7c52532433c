#pragma once

#include <string>
#include <variant>

#include "control/model/migration.h"

/// The one state machine that says whether a shadow is whole. Pure. Book::apply() stores its results, and health_of()
/// adds the journal's counts.
///
///     not copied ──copy into an empty scope──────────────→ proven
///          └──any other copy──→ in doubt ←──any doubt────────┘
///                                   └────clean full verify───↑
///
/// Invariants:
/// - only a copy or a clean full verify adds proof, and only such a verify removes a doubt or a known difference;
/// - a verify counts only if no doubt came up since it began, so the order of events decides and not the clocks;
/// - a migration that is not shadowed has neither proof nor doubt.
namespace penumbra::control {

namespace event {

struct PhaseChanged {
    routing::Phase to = routing::Phase::source_only;
    /// These matter where shadowing begins.
    bool shadow_was_empty = false;
    WallMicros cleaned_at = 0;
    bool has_late_writes = false;  ///< the source may still apply a write that was not shadowed
};

struct HoldMeasured {
    Nanos wait{0};
    std::uint64_t held_requests = 0;
};

struct FailedOver {
    routing::Side to = routing::Side::target;
    routing::Epoch epoch{0};
    bool is_fleet = false;
    bool journal_is_missing = false;  ///< that of a former leader
};

/// The new primary has the pending writes of a failover.
struct PromotionEnded {
    bool has_gaps = false;
};

struct CopyBegan {
    std::uint64_t rows = 0;  ///< of the checkpoint that it resumes
    bool resumes = false;
};

struct CopyEnded {
    CopyState state = CopyState::done;
    std::uint64_t rows = 0;
    std::string error = {};
    bool is_exact = true;  ///< every write had a known outcome
};

/// Of a full verify.
struct VerifyBegan {
    WallMicros started_at = 0;  ///< of the verify whose checkpoint it takes, if it resumes one
    bool resumes = false;
};

struct VerifyEnded {
    VerifyState state = VerifyState::clean;
    std::uint64_t rows = 0;
    std::uint64_t differences = 0;
    std::string error = {};
    bool repaired = false;
    std::uint64_t newer_on_shadow = 0;  ///< of the differences that it found
    bool skips_shadow_table = false;    ///< the primary lacks a table, so its rows were not compared
    std::string refusal = {};           ///< why the repair could not write some values
};

/// A sample or the continuous verify has found differences.
struct DifferencesSeen {
    std::string why;
};

/// A table appeared, disappeared or lost a column without a client's statement through Penumbra.
struct TableChanged {
    std::string why;
};

/// A process ended while a write may have been on one cluster only. That write was not acknowledged.
struct WriterDied {
    std::string why;
};

/// The journal of a former leader will not come.
struct JournalLost {};

/// Acknowledged writes will not reach the shadow. If `of_primary`, the primary may lack some instead.
struct WritesLost {
    std::string why;
    bool of_primary = false;
};

/// So many nodes restarted that the cluster may have lost its last writes.
struct ClusterRestarted {
    routing::Side side = routing::Side::source;
};

/// An empty cluster has taken the place of this one.
struct ClusterRebuilt {
    routing::Side side = routing::Side::source;
};

struct StateRestored {
    std::string why;
    bool phase_is_known = true;
};

struct PhaseConfirmed {};

struct PurposeChanged {
    Purpose to = Purpose::move;
};

}  // namespace event

using Event =
    std::variant<event::PhaseChanged, event::HoldMeasured, event::FailedOver, event::PromotionEnded, event::CopyBegan,
                 event::CopyEnded, event::VerifyBegan, event::VerifyEnded, event::DifferencesSeen, event::TableChanged,
                 event::WriterDied, event::JournalLost, event::WritesLost, event::ClusterRestarted,
                 event::ClusterRebuilt, event::StateRestored, event::PhaseConfirmed, event::PurposeChanged>;

/// The only function that changes a migration's phase, its records of jobs, or its SyncRecord.
void apply(Migration& migration, const Event& event, WallMicros now);

/// Derives the proof of a migration that a release without SyncRecord::proven_at has stored.
void derive_proof(Migration& migration);

/// Whether the clusters were compared after the last copy, and nothing has happened since that could make them differ.
bool is_verified(const Migration& migration);

/// Whether a lost leader explains the values that only the shadow has, so that a repair may remove them.
inline bool leader_explains_doubt(const Migration& migration) {
    return !migration.sync.doubt.empty() && migration.sync.cause != SyncRecord::Cause::other;
}

}  // namespace penumbra::control
