#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace penumbra::control {

/// JSON objects by "TABLE/PRIMARY KEY", such as "migrations/7". README.md lists them.
using Rows = std::map<std::string, std::string, std::less<>>;

inline constexpr std::string_view kMigrationRows = "migrations/", kJobRows = "jobs/", kAuditRows = "audit/",
                                  kCheckpointRows = "portions/", kNoteRows = "notes/", kSequenceRows = "sequence/";
/// The first prefix covers the other two.
inline constexpr std::string_view kAuditNoteRows = "notes/audit_",
                                  kAuditAuthorRows = "notes/audit_by:", kAuditFactRows = "notes/audit_facts:";
/// The highest id that was ever used in each table.
inline constexpr std::string_view kLastMigrationId = "sequence/migrations", kLastJobId = "sequence/jobs",
                                  kLastAuditId = "sequence/audit";
inline constexpr std::string_view kEpochNote = "notes/epoch", kVersionNote = "notes/version",
                                  kDefaultPhaseNote = "notes/phase", kDefaultSinceNote = "notes/default_since",
                                  kTenantColumnNote = "notes/tenant_column", kClustersNote = "notes/clusters",
                                  kFailoverNote = "notes/failover", kKeyspaceMapNote = "notes/keyspace_map",
                                  kMovingFromNote = "notes/moving_from", kMovedToNote = "notes/moved_to";
inline constexpr std::string_view kRolloutNotes = "notes/rollout:", kCleanupNotes = "notes/cleanup:";
/// Outside kRoutingRanges, so that followers do not read them.
inline constexpr std::string_view kUsageNoteRows = "notes/application_usage:";
inline constexpr std::string_view kTakeoversNote = "notes/assessments";
inline constexpr std::string_view kRoleNotes = "notes/application_role:";

struct KeyRange {
    std::string_view from, to;
};
/// The rows that a store reads when it opens: migrations, sequences, and all notes but those of audit entries.
inline constexpr std::array kRoutingRanges{KeyRange{kMigrationRows, "migrations0"}, KeyRange{"notes/b", "notes0"},
                                           KeyRange{kSequenceRows, "sequence0"}};
bool is_routing_row(std::string_view key);
/// True for the epoch, the version and the sequences, which must never decrease.
bool is_counter(std::string_view key);

struct RowChange {
    std::string key;                         ///< with `is_prefix`, all rows below it are removed
    std::optional<std::string> after = {};   ///< empty: the row is removed
    std::optional<std::string> before = {};  ///< restored if the write has an unknown outcome
    bool is_prefix = false;
};
using RowChanges = std::vector<RowChange>;

std::string row_key(std::string_view prefix, std::uint64_t id);
Rows rows_with_prefix(const Rows& rows, std::string_view prefix);
/// Returns the changes that turn `before` into `after`, removals first.
RowChanges difference(const Rows& before, const Rows& after);
void apply_changes(const RowChanges& changes, Rows& rows);
/// Splits changes into groups that fit into one etcd transaction each.
std::vector<RowChanges> in_steps(RowChanges changes);
/// Whether further changes belong into the next transaction.
bool fills_step(const RowChanges& changes);

/// A note is a row with one text. An empty text is stored as no row.
RowChange note_change(std::string_view key, std::string_view text);
void set_note(Rows& rows, std::string_view key, std::string_view text);
Result<std::string> read_note(const Rows& rows, std::string_view key);
/// The notes whose keys begin with `prefix`, by the rest of their keys.
Result<std::map<std::string, std::string>> notes_below(const Rows& rows, std::string_view prefix);

/// These two take a sequence or a note. A missing row is 0.
RowChange number_change(std::string_view key, std::uint64_t number);
Result<std::uint64_t> read_number(const Rows& rows, std::string_view key);
std::optional<std::uint64_t> parse_number(std::string_view text);

/// Errc::conflict if a move, restore or rebuild into `place` has not finished.
Status check_complete(const Rows& rows, std::string_view place);
/// Errc::conflict also if the state has moved away from `place`.
Status check_present(const Rows& rows, std::string_view place);

}  // namespace penumbra::control
