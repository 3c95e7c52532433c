#pragma once

#include "control/store/history_records.h"
#include "control/store/routing_state.h"
#include "control/store/rows.h"

namespace penumbra::control {

/// A record is stored as one row of its table, and one note for each field that the table has no column for.
Rows rows_of(const Migration& migration);
Rows rows_of(const JobRecord& job);
Rows rows_of(const AuditEntry& entry);
Rows rows_of(const RoutingState& state);

/// Each ignores the rows of other tables and returns records by id.
Result<std::vector<Migration>> migrations_in(const Rows& rows);
Result<std::vector<JobRecord>> jobs_in(const Rows& rows, const Rows& notes);
Result<std::vector<AuditEntry>> audit_in(const Rows& rows);
/// Also takes rows of an earlier format, see upgraded().
Result<RoutingState> routing_state_in(const Rows& rows);
/// Leaves out the migrations.
Result<RoutingState> routing_notes_in(const Rows& rows);

/// Each running job has this note, so that opening a store need not read finished jobs.
inline constexpr std::string_view kRunningJobNotes = "notes/job_running:";
/// Each cleanup has this note, with the tables that it keeps.
inline constexpr std::string_view kCleanupJobNotes = "notes/job_cleanup:";
inline constexpr std::string_view kSyncNotes = "notes/sync:";

}  // namespace penumbra::control
