#pragma once

#include <string>
#include <variant>

#include "control/model/migration.h"

/// The one state machine that says whether a shadow is whole. Pure. Book::apply() stores its results, and health_of()
/// adds the journal's counts.
///
///     not copied ──copy──→ in doubt ──a verify finds the rows equal──→ proven
///                             ↑──────────an event, for its rows──────────┘
///
/// Invariants:
/// - only a verify removes rows from a doubt, and a copy never does. ClientsListed withdraws a doubt's reason;
/// - a verify counts only against doubts that came up before it began, so the order of events decides and not the
/// clocks;
/// - a migration that is not shadowed has neither proof nor doubt.
namespace penumbra::control {

namespace event {

struct PhaseChanged {
    routing::Phase to = routing::Phase::source_only;
    /// These matter where shadowing begins. Nothing explains a difference in a shadow that was empty.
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
    bool journal_is_missing = false;          ///< that of a former leader
    sync::Extent rows = sync::Extent::all();  ///< that it may have
};

/// The last failover may have lost writes.
struct FailoverWasUnsafe {
    std::string why;
};

/// An operator has dealt with what an unsafe failover may have lost.
struct LossAccepted {};

/// The new primary has the pending writes of a failover.
struct PromotionEnded {
    bool has_gaps = false;
};

/// The lost cluster is a ready shadow again, and the migration stays with its new primary.
struct FailoverEnded {};

struct CopyBegan {
    std::uint64_t rows = 0;  ///< of the checkpoint that it resumes
    bool resumes = false;
};

struct CopyEnded {
    CopyState state = CopyState::done;
    std::uint64_t rows = 0;
    std::string error = {};
    bool is_exact = true;         ///< every write had a known outcome
    bool misses_replica = false;  ///< see sync::Report::quorum_reads
};

/// Of a verify that is no sample. rows_to_verify() then says what it reads.
struct VerifyBegan {
    WallMicros started_at = 0;  ///< of the verify whose checkpoint it takes, if it resumes one
    bool resumes = false;
    bool skips_proven_rows = false;  ///< a wish: see may_skip_proven_rows()
    bool discards_newer = false;     ///< the operator gives up the writes that the primary has lost
    bool is_automatic = false;       ///< see Doubt::needs_operator
};

struct VerifyEnded {
    VerifyState state = VerifyState::clean;
    std::uint64_t rows = 0;
    std::uint64_t differences = 0;
    std::string error = {};
    bool repaired = false;
    std::uint64_t newer_on_shadow = 0;           ///< of the differences that it found
    bool skips_shadow_table = false;             ///< the primary lacks a table, so its rows were not compared
    std::string refusal = {};                    ///< why the repair could not write some values
    sync::Extent unequal = sync::Extent::all();  ///< has every row that it left different
    std::map<sync::Extent::TableName, std::uint64_t> table_rows = {};  ///< that it found equal
    sync::Divergence divergence = {};
    sync::Extent explained = {};    ///< A rejected or pending write explains a difference in these rows.
    sync::Extent schema_only = {};  ///< see sync::Report
    sync::Extent unnamed = {};      ///< the same
    /// It began while statements were spilled. Those of a suspect primary may wait for its end.
    bool precedes_statements = false;
    sync::Extent wrong_views = {};  ///< see sync::Report
    std::string view_problem = {};  ///< the same
};

/// An operator stops the running verify.
struct VerifyStopped {};

/// A sample has found differences.
struct DifferencesSeen {
    std::string why;
    sync::Extent rows = sync::Extent::all();
};

/// Replicas of the shadow may lack rows that a quorum has. The read repair of a verify at ALL gives them those rows.
/// In source_only it is about the rows that an earlier attempt has left on the target, and counts for the next one.
struct ReplicasLackRows {
    std::string why;
    sync::Extent rows = sync::Extent::all();
    bool needs_operator = false;  ///< reads do not repair these replicas
};

/// Replicas of a cluster may be empty or may have lost any write, so even a quorum may lack rows.
struct ReplicasLost {
    routing::Side side = routing::Side::source;
    std::string why;
    sync::Extent rows = sync::Extent::all();
    bool needs_operator = false;  ///< reads do not repair these replicas
};

/// Nodes have joined or left the shadow, so some of its replicas may be empty.
struct ShadowRingChanged {};

/// A table appeared, disappeared or lost a column without a client's statement through Penumbra.
struct TableChanged {
    std::string why;
    sync::Extent rows = sync::Extent::all();
};

/// A cluster has listed its clients. Their departure puts every row in doubt: an earlier verify would prove nothing.
struct ClientsSeen {
    routing::Side side = routing::Side::source;
    ClientNames connected = {};  ///< those that are not expected
};

/// The operator vouches for the clients that match, also for what they have done.
struct ClientsListed {
    std::vector<std::string> patterns;
};

/// A process ended while a write may have been on one cluster only. That write was not acknowledged.
struct WriterDied {
    std::string why;
    sync::Extent rows = sync::Extent::all();
};

/// The journal of a former leader will not come.
struct JournalLost {
    sync::Extent rows = sync::Extent::all();
};

/// Acknowledged writes will not reach the shadow. If `of_primary`, the primary may lack some instead.
struct WritesLost {
    std::string why;
    bool of_primary = false;
    sync::Extent rows = sync::Extent::all();
};

/// So many nodes restarted that the cluster may have lost its last writes.
struct ClusterRestarted {
    routing::Side side = routing::Side::source;
    sync::Extent rows = sync::Extent::all();  ///< of those writes
    sync::Extent witnesses = {};              ///< of earlier writes. If one is lost, any row may be.
    std::string why = {};                     ///< if it was no restart
    WallMicros synced_until = 0;              ///< The cluster was seen to run long enough to sync the writes before.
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

using Event = std::variant<event::PhaseChanged, event::HoldMeasured, event::FailedOver, event::PromotionEnded,
                           event::CopyBegan, event::CopyEnded, event::VerifyBegan, event::VerifyEnded,
                           event::DifferencesSeen, event::ReplicasLackRows, event::ReplicasLost, event::ClientsSeen,
                           event::ClientsListed, event::ShadowRingChanged, event::TableChanged, event::WriterDied,
                           event::JournalLost, event::WritesLost, event::ClusterRestarted, event::ClusterRebuilt,
                           event::StateRestored, event::PhaseConfirmed, event::PurposeChanged, event::FailoverEnded,
                           event::FailoverWasUnsafe, event::LossAccepted, event::VerifyStopped>;

/// The only function that changes a migration's phase, its records of jobs, or its SyncRecord.
void apply(Migration& migration, const Event& event, WallMicros now);

/// Whether the clusters were compared after the last copy, and nothing has happened since that could make them differ.
bool is_verified(const Migration& migration);

/// When the copy or verify began that has read every row. It has seen the result of any earlier TRUNCATE.
WallMicros all_read_since(const Migration& migration);

/// Whether a verify of the rows in doubt is enough for is_verified().
bool may_skip_proven_rows(const Migration& migration);

/// What the verify that began last has to read.
sync::Extent rows_to_verify(const Migration& migration);

}  // namespace penumbra::control
