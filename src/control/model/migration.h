#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "base/strong.h"
#include "control/model/bypass.h"
#include "control/model/doubts.h"
#include "routing/phase.h"
#include "routing/router.h"
#include "routing/scope.h"
#include "sync/rows/report.h"

namespace penumbra::control {

/// Microseconds since 1970-01-01 UTC, as everything that is stored.
using WallMicros = std::int64_t;
/// "2026-11-22T17:00:00Z".
std::string to_iso(WallMicros at);

using JobId = Strong<std::uint64_t, struct JobIdTag>;

enum class JobKind : std::uint8_t { copy, verify, cleanup };
std::string_view to_string(JobKind kind);
Result<JobKind> parse_job_kind(std::string_view text);

enum class JobState : std::uint8_t { running, done, failed, cancelled };
std::string_view to_string(JobState state);
Result<JobState> parse_job_state(std::string_view text);

enum class CopyState : std::uint8_t { none, running, done, failed };
std::string_view to_string(CopyState state);
Result<CopyState> parse_copy_state(std::string_view text);

enum class VerifyState : std::uint8_t { none, running, clean, differences, failed };
std::string_view to_string(VerifyState state);
Result<VerifyState> parse_verify_state(std::string_view text);

/// A move ends in target_only. A standby keeps both clusters in step, for a failover.
enum class Purpose : std::uint8_t { move, standby };
std::string_view to_string(Purpose purpose);
Result<Purpose> parse_purpose(std::string_view text);

/// The error of a job that an operator has stopped.
inline constexpr std::string_view kStopped = "stopped";

/// Of the copy since shadowing began; a new shadowing starts with none.
struct CopyRecord {
    CopyState state = CopyState::none;
    std::uint64_t rows = 0;
    std::optional<WallMicros> finished_at;
    std::string error = {};  ///< of one that failed: why
    bool was_stopped() const { return error == kStopped; }
    bool operator==(const CopyRecord&) const = default;
};

/// Of the last verify since shadowing began.
struct VerifyRecord {
    VerifyState state = VerifyState::none;
    std::uint64_t rows = 0;
    std::uint64_t differences = 0;
    std::optional<WallMicros> started_at;
    std::optional<WallMicros> finished_at;
    std::string outdated = {};  ///< the first event since it began that has put rows in doubt
    std::string error = {};     ///< as in CopyRecord
    bool was_stopped() const { return error == kStopped; }
    bool operator==(const VerifyRecord&) const = default;
};

struct LastSwitch {
    routing::Phase from = routing::Phase::source_only;
    routing::Phase to = routing::Phase::source_only;
    Nanos wait{0};
    std::uint64_t held_requests = 0;
    WallMicros at = 0;
    bool operator==(const LastSwitch&) const = default;
};

/// The last verify that compared every table to its end.
struct FullVerify {
    WallMicros started_at = 0;
    WallMicros finished_at = 0;
    std::uint64_t rows = 0;
    std::map<sync::Extent::TableName, std::uint64_t> largest_tables = {};  ///< their rows, for estimates
    bool operator==(const FullVerify&) const = default;
};

/// What the journal cannot tell about whether the shadow has everything. See shadow_state.h.
struct SyncRecord {
    bool is_partial = false;  ///< the shadow lacks rows until a copy has finished
    Doubts doubts = {};       ///< every other row is proven equal
    std::optional<FullVerify> full_verify = std::nullopt;
    bool verifies_doubts_only = false;                        ///< true of the last verify
    std::optional<WallMicros> failed_over_at = std::nullopt;  ///< until a change of phase, or FailoverEnded
    bool is_promoting = false;  ///< in a fleet: a failover has not applied all pending writes to the new primary yet
    WallMicros cleaned_at = 0;  ///< see routing::MigrationRoute
    /// Since when the shadow and the journal have every acknowledged write. Without it the shadow is not whole.
    std::optional<WallMicros> proven_at = std::nullopt;
    /// The cluster that is not the primary may have acknowledged rows that the primary lacks. It outlasts shadowing.
    bool has_only_copy = false;
    bool is_unconfirmed = false;  ///< the phase comes from a backup, and may have changed since
    bool is_rebuilt = false;      ///< Penumbra copies the rows by itself
    bool repair_has_run = false;  ///< the last verify was one with repair
    /// The last verify left only values that are newer on the shadow, or such values outlasted its repair.
    bool has_newer_values = false;
    std::optional<WallMicros> switched_at = std::nullopt;  ///< when the shadow last became the primary
    bool was_failover = false;                             ///< true if a failover made that change
    WallMicros writer_died_at = 0;  ///< of the last event::WriterDied that no verify has followed
    sync::Divergence divergence = {};  ///< what the last verify found in the rows of a suspect primary
    /// Only in source_only. Single replicas of the target may keep rows of an earlier attempt, which a quorum misses.
    bool has_uneven_replicas = false;
    std::array<Bypass, 2> bypasses = {};  ///< by Side
    /// The primary at the start of the shadowing, until a verify has read all its local replicas and left no doubt.
    std::optional<routing::Side> unread_replicas = std::nullopt;
    bool is_verify_stopped = false;  ///< by an operator, so Penumbra starts none until the next job

    const Bypass& bypass_of(routing::Side side) const { return bypasses[static_cast<std::size_t>(side)]; }
    /// The clusters may differ for a reason that Penumbra resolves by itself.
    bool is_in_doubt() const { return doubts.open() != nullptr; }
    bool has_differences() const { return doubts.find({Doubt::Cause::differs}) != nullptr; }
    bool is_primary_suspect() const { return doubts.find({Doubt::Cause::primary_lost}) != nullptr; }
    bool operator==(const SyncRecord&) const = default;
};

/// The shadowed phase in which that cluster is the primary.
constexpr routing::Phase phase_after_failover(routing::Side to) {
    return to == routing::Side::target ? routing::Phase::target_primary : routing::Phase::shadow_sync;
}

/// What operators have decided about one cluster.
struct ClusterRecord {
    bool is_retired = false;
    bool is_rebuilt = false;  ///< adopted, and not a primary since
    std::vector<std::string> adopted_hosts = {};  ///< host ids of the cluster that was adopted
    std::vector<std::string> known_hosts = {};    ///< host ids of its last known nodes, for a proxy with a new disk
    /// What the cluster calls itself. Applications go on seeing the source's names through such a proxy.
    std::string name = {}, datacenter = {}, rack = {};

    bool operator==(const ClusterRecord&) const = default;
};
using ClusterRecords = std::array<ClusterRecord, 2>;  ///< by Side

/// The decision of a failover. It applies to each migration whose own epoch is older.
struct FailoverRecord {
    routing::Side to = routing::Side::target;
    std::vector<routing::ScopeId> scopes = {};
    WallMicros at = 0;
    routing::Epoch epoch{0};
    /// Why the failover of these scopes may lose writes. Only the scopes are stored, because there may be thousands.
    std::map<routing::ScopeId, std::string> risks = {};
};

/// A failover that may have lost writes. No verify ends it, because a repair also makes the clusters equal.
struct UnsafeFailover {
    WallMicros at = 0;
    std::string why;
    bool operator==(const UnsafeFailover&) const = default;
};

/// One migration: what is stored of it, and all that a restart needs.
struct Migration {
    routing::ScopeId id;
    std::string name;
    routing::Scope scope;
    routing::Phase phase = routing::Phase::source_only;
    routing::Epoch epoch{0};  ///< under which it came to this phase
    WallMicros created_at = 0;
    /// When its present shadowing began: every request since then runs on both clusters. None while it is not shadowed.
    std::optional<WallMicros> shadow_since;
    CopyRecord copy;
    VerifyRecord verify;
    std::optional<LastSwitch> last_switch;
    SyncRecord sync = {};
    Purpose purpose = Purpose::move;
    /// Of a migration of whole tables: the migrations of named tenants that were complete when it got its scope.
    std::set<routing::ScopeId> follows = {};
    std::optional<UnsafeFailover> unsafe_failover = std::nullopt;  ///< the last one, until `penumbra at-risk drop`
    std::array<WallMicros, 2> copies = {};  ///< copied_since() by Side, once the source has got rows from the target
};

/// The cluster got its rows by a copy, and lacks the tombstones from before this time. 0 if it has them all.
inline WallMicros copied_since(const Migration& migration, routing::Side side) {
    if (migration.copies[0] != 0) return migration.copies[static_cast<std::size_t>(side)];
    return side == routing::Side::target ? migration.shadow_since.value_or(0) : 0;
}

/// Whether it is a standby whose primary is the source. It requires no way back after a failover.
inline bool has_standby_target(const Migration& migration) {
    return migration.purpose == Purpose::standby && migration.phase == routing::Phase::shadow_sync;
}

/// Whether a client of the shadow may have made writes of which the shadow has the only copy.
inline bool is_shadow_bypassed(const Migration& migration) {
    return !migration.sync.bypass_of(routing::other(routing::primary_of(migration.phase))).clients.empty();
}

/// What a cell gets for a write time where the cluster does not tell (see sync::Pair): one second before shadowing
/// began. Clients' writes since then carry later timestamps and win, whatever the copy writes after them; the second is
/// room for writes whose timestamp was taken by a client whose clock runs behind ours. `lag` adds to that room.
constexpr WallMicros kUnknownTimestampMargin = 1'000'000;
inline WallMicros unknown_timestamp(const Migration& migration, WallMicros lag = 0) {
    auto timestamp = migration.shadow_since.value_or(0) - kUnknownTimestampMargin - lag;
    for (const auto& cleaned : migration.scope.cleaned) timestamp = std::max(timestamp, cleaned.cleaned_at + 1);
    return timestamp;
}

}  // namespace penumbra::control
