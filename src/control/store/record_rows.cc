#include "control/store/record_rows.h"

#include <algorithm>
#include <sstream>

#include "control/model/overlaps.h"
#include "control/store/adjustment_rows.h"
#include "control/store/failover_records.h"
#include "control/store/observation_rows.h"
#include "control/store/ownership_rows.h"
#include "control/store/records.h"
#include "control/store/row_json.h"
#include "control/store/state_format.h"
#include "control/store/sync_note.h"

namespace penumbra::control {

namespace json = boost::json;

namespace {

constexpr std::string_view kPaceNotes = "notes/job_pace:";
constexpr std::string_view kRestNotes = "notes/rest:", kFollowsNotes = "notes/follows:";
constexpr std::string_view kStandbyNotes = "notes/standby:";
/// A migration without this note splits partitions.
constexpr std::string_view kWholePartitionsNotes = "notes/whole_partitions:";

/// `migration` may be const.
auto text_notes(auto& migration) {
    return std::array{std::pair{"notes/copy_error:", &migration.copy.error},
                      std::pair{"notes/verify_outdated:", &migration.verify.outdated},
                      std::pair{"notes/verify_error:", &migration.verify.error}};
}

auto plain_counters(auto& state) {
    return std::array{std::pair{kVersionNote, &state.version}, std::pair{kLastMigrationId, &state.last_migration_id},
                      std::pair{kLastJobId, &state.last_job_id}, std::pair{kLastAuditId, &state.last_audit_id}};
}

std::string encode_ids(const std::set<routing::ScopeId>& ids) {
    std::string text;
    for (const auto id : ids) text += fmt::format("{}{}", text.empty() ? "" : " ", id.value());
    return text;
}

Result<std::set<routing::ScopeId>> decode_ids(const std::string& text) {
    std::set<routing::ScopeId> ids;
    std::istringstream words(text);
    for (std::uint32_t id = 0; words >> id;) ids.emplace(id);
    if (encode_ids(ids) != text) return fail(Errc::corrupt, "state store: a list of migrations is damaged");
    return ids;
}

std::string_view encode_phase(std::optional<routing::Phase> phase) {
    return phase ? routing::to_string(*phase) : "";
}

Result<std::optional<routing::Phase>> decode_phase(const std::string& text) {
    if (text.empty()) return std::optional<routing::Phase>();
    TRY(const auto phase, routing::parse_phase(text));
    return std::optional(phase);
}

std::string encode_pace(const sync::PaceOrder& pace) {
    if (pace == sync::PaceOrder()) return {};
    const auto word = [](std::optional<std::uint64_t> limit) { return limit ? std::to_string(*limit) : "-"; };
    return fmt::format("{} {} {}", pace.paused ? "paused" : "runs", word(pace.rows_per_second), word(pace.parallelism));
}

sync::PaceOrder decode_pace(const std::string& text) {
    std::string paused, rate, parallelism;
    std::istringstream(text) >> paused >> rate >> parallelism;
    return {paused == "paused", parse_number(rate), parse_number(parallelism)};
}

Status decode_migration_notes(const Rows& notes, Migration& migration) {
    const auto id = migration.id.value();
    for (const auto& [prefix, text] : text_notes(migration)) {
        TRY(*text, read_note(notes, row_key(prefix, id)));
    }
    migration.scope.splits_partitions = !notes.contains(row_key(kWholePartitionsNotes, id));
    migration.scope.is_rest = notes.contains(row_key(kRestNotes, id));
    TRY(const auto follows, read_note(notes, row_key(kFollowsNotes, id)));
    TRY(migration.follows, decode_ids(follows));
    if (notes.contains(row_key(kStandbyNotes, id))) migration.purpose = Purpose::standby;
    TRY(const auto sync_note, read_note(notes, row_key(kSyncNotes, id)));
    return decode_sync(sync_note, migration);
}

Result<Migration> decode_migration(const json::object& row, const Rows& notes) {
    Migration migration;
    migration.id = routing::ScopeId(row.at("id").to_number<std::uint32_t>());
    migration.name = text_column(row, "name");
    TRY(migration.scope.tenants, decode_texts(text_column(row, "tenants")));
    TRY(migration.scope.allow, decode_patterns(text_column(row, "allow")));
    TRY(migration.scope.deny, decode_patterns(text_column(row, "deny")));
    TRY(migration.phase, routing::parse_phase(text_column(row, "phase")));
    migration.epoch = routing::Epoch(count_column(row, "epoch"));
    migration.created_at = row.at("created_at").as_int64();
    migration.shadow_since = optional_column(row, "shadow_since");
    TRY(const auto copy, parse_copy_state(text_column(row, "copy_state")));
    migration.copy = {copy, count_column(row, "copy_rows"), optional_column(row, "copy_finished_at")};
    TRY(const auto verify, parse_verify_state(text_column(row, "verify_state")));
    migration.verify = {verify, count_column(row, "verify_rows"), count_column(row, "verify_differences"),
                        optional_column(row, "verify_started_at"), optional_column(row, "verify_finished_at")};
    if (const auto at = optional_column(row, "last_at")) {
        TRY(const auto from, routing::parse_phase(text_column(row, "last_from")));
        TRY(const auto to, routing::parse_phase(text_column(row, "last_to")));
        migration.last_switch =
            LastSwitch{from, to, Nanos(row.at("last_wait_nanos").as_int64()), count_column(row, "last_held"), *at};
    }
    TRY(decode_migration_notes(notes, migration));
    return migration;
}

Result<JobRecord> decode_job(const json::object& row, const Rows& notes) {
    JobRecord job;
    job.id = JobId(count_column(row, "id"));
    TRY(job.kind, parse_job_kind(text_column(row, "kind")));
    job.repair = count_column(row, "repair") != 0;
    job.scope = routing::ScopeId(row.at("scope").to_number<std::uint32_t>());
    job.migration = text_column(row, "migration");
    TRY(job.state, parse_job_state(text_column(row, "state")));
    job.started_at = row.at("started_at").as_int64();
    job.finished_at = optional_column(row, "finished_at");
    job.done = count_column(row, "done");
    job.total = count_column(row, "total");
    TRY(job.report, decode_report(text_column(row, "report")));
    job.error = text_column(row, "error");
    TRY(const auto pace, read_note(notes, row_key(kPaceNotes, job.id.value())));
    job.pace = decode_pace(pace);
    if (job.kind == JobKind::cleanup) {
        TRY(const auto kept, read_note(notes, row_key(kCleanupJobNotes, job.id.value())));
        TRY(job.kept_tables, decode_texts(kept));
    }
    return job;
}

Result<AuditEntry> decode_audit(const json::object& row, const Rows& notes) {
    AuditEntry entry;
    entry.id = count_column(row, "id");
    entry.at = row.at("at").as_int64();
    entry.migration = text_column(row, "migration");
    entry.command = text_column(row, "command");
    TRY(entry.from, decode_phase(text_column(row, "from_phase")));
    TRY(entry.to, decode_phase(text_column(row, "to_phase")));
    TRY(entry.gates, decode_gates(text_column(row, "gates")));
    entry.forced = count_column(row, "forced") != 0;
    entry.reason = text_column(row, "reason");
    entry.outcome = text_column(row, "outcome");
    entry.error = text_column(row, "error");
    if (const auto epoch = optional_column(row, "epoch")) entry.epoch = static_cast<std::uint64_t>(*epoch);
    if (const auto wait = optional_column(row, "wait_nanos")) entry.wait = Nanos(*wait);
    entry.held_requests = count_column(row, "held");
    TRY(entry.by, read_note(notes, row_key(kAuditAuthorRows, entry.id)));
    TRY(entry.facts, read_note(notes, row_key(kAuditFactRows, entry.id)));
    return entry;
}

template <class Record>
Result<std::vector<Record>> decode_table(const Rows& rows, std::string_view table, const Rows& notes,
                                         Result<Record> (*decode)(const json::object&, const Rows&)) {
    const auto with_notes = [&](const json::object& row) { return decode(row, notes); };
    std::vector<Record> records;
    for (const auto& [key, value] : rows_with_prefix(rows, table)) {
        TRY(auto record, decode_row<Record>(key, value, with_notes));
        records.push_back(std::move(record));
    }
    std::ranges::sort(records, {}, &Record::id);
    return records;
}

}  // namespace

Rows rows_of(const Migration& migration) {
    const auto id = migration.id.value();
    const auto last = migration.last_switch.value_or(LastSwitch());
    const auto if_switched = [&](auto value) { return migration.last_switch ? json::value(value) : json::value(); };
    const json::object row{{"id", id},
                           {"name", migration.name},
                           {"tenants", encode_texts(migration.scope.tenants)},
                           {"allow", encode_patterns(migration.scope.allow)},
                           {"deny", encode_patterns(migration.scope.deny)},
                           {"phase", routing::to_string(migration.phase)},
                           {"epoch", migration.epoch.value()},
                           {"created_at", migration.created_at},
                           {"shadow_since", json::value_from(migration.shadow_since)},
                           {"copy_state", to_string(migration.copy.state)},
                           {"copy_rows", migration.copy.rows},
                           {"copy_finished_at", json::value_from(migration.copy.finished_at)},
                           {"verify_state", to_string(migration.verify.state)},
                           {"verify_rows", migration.verify.rows},
                           {"verify_differences", migration.verify.differences},
                           {"verify_started_at", json::value_from(migration.verify.started_at)},
                           {"verify_finished_at", json::value_from(migration.verify.finished_at)},
                           {"last_from", if_switched(routing::to_string(last.from))},
                           {"last_to", if_switched(routing::to_string(last.to))},
                           {"last_wait_nanos", if_switched(last.wait.count())},
                           {"last_held", if_switched(last.held_requests)},
                           {"last_at", if_switched(last.at)}};
    Rows rows{{row_key(kMigrationRows, id), json::serialize(row)}};
    for (const auto& [prefix, text] : text_notes(migration)) set_note(rows, row_key(prefix, id), *text);
    set_note(rows, row_key(kWholePartitionsNotes, id), migration.scope.splits_partitions ? "" : "yes");
    set_note(rows, row_key(kRestNotes, id), migration.scope.is_rest ? "yes" : "");
    set_note(rows, row_key(kFollowsNotes, id), encode_ids(migration.follows));
    set_note(rows, row_key(kStandbyNotes, id), migration.purpose == Purpose::standby ? "yes" : "");
    set_note(rows, row_key(kSyncNotes, id), encode_sync(migration));
    return rows;
}

Rows rows_of(const JobRecord& job) {
    const auto id = job.id.value();
    const json::object row{{"id", id},
                           {"kind", to_string(job.kind)},
                           {"repair", job.repair ? 1 : 0},
                           {"scope", job.scope.value()},
                           {"migration", job.migration},
                           {"state", to_string(job.state)},
                           {"started_at", job.started_at},
                           {"finished_at", json::value_from(job.finished_at)},
                           {"done", job.done},
                           {"total", job.total},
                           {"report", encode_report(job.report)},
                           {"error", job.error}};
    Rows rows{{row_key(kJobRows, id), json::serialize(row)}};
    if (job.kind == JobKind::cleanup) set_note(rows, row_key(kCleanupJobNotes, id), encode_texts(job.kept_tables));
    set_note(rows, row_key(kPaceNotes, id), encode_pace(job.pace));
    set_note(rows, row_key(kRunningJobNotes, id), job.state == JobState::running ? "yes" : "");
    return rows;
}

Rows rows_of(const AuditEntry& entry) {
    const json::object row{{"id", entry.id},
                           {"at", entry.at},
                           {"migration", entry.migration},
                           {"command", entry.command},
                           {"from_phase", encode_phase(entry.from)},
                           {"to_phase", encode_phase(entry.to)},
                           {"gates", encode_gates(entry.gates)},
                           {"forced", entry.forced ? 1 : 0},
                           {"reason", entry.reason},
                           {"outcome", entry.outcome},
                           {"error", entry.error},
                           {"epoch", json::value_from(entry.epoch)},
                           {"wait_nanos", entry.wait ? json::value(entry.wait->count()) : json::value()},
                           {"held", entry.held_requests}};
    Rows rows{{row_key(kAuditRows, entry.id), json::serialize(row)}};
    set_note(rows, row_key(kAuditAuthorRows, entry.id), entry.by);
    set_note(rows, row_key(kAuditFactRows, entry.id), entry.facts);
    return rows;
}

Rows rows_of(const RoutingState& state) {
    Rows rows;
    apply_changes({format_change()}, rows);
    for (const auto& migration : state.migrations) rows.merge(rows_of(migration));
    for (const auto& [key, number] : plain_counters(state)) apply_changes({number_change(key, *number)}, rows);
    set_note(rows, kEpochNote, std::to_string(state.epoch.value()));
    set_note(rows, kDefaultPhaseNote, encode_phase(state.default_phase));
    set_note(rows, kKeyspaceMapNote, state.keyspace_map);
    set_note(rows, kDefaultSinceNote, std::to_string(state.default_since));
    set_note(rows, kTenantColumnNote, state.tenant_column);
    set_note(rows, kClustersNote, encode_clusters(state.clusters));
    set_note(rows, kFailoverNote, encode_failover(state.failover));
    rows.merge(observation_rows(state.observations));
    for (const auto& [name, table] : state.tables) apply_changes({table_change(name, table)}, rows);
    apply_changes(service_changes(state.service, rows), rows);
    for (const auto& [name, text] : state.cleanups) set_note(rows, std::string(kCleanupNotes) + name, text);
    for (const auto& [key, adjustment] : state.adjustments) apply_changes({adjustment_change(adjustment)}, rows);
    return rows;
}

Result<std::vector<Migration>> migrations_in(const Rows& rows) {
    TRY(auto migrations, decode_table(rows, kMigrationRows, rows, decode_migration));
    Migrations by_id;
    for (const auto& migration : migrations) by_id.emplace(migration.id, migration);
    resolve_overlaps(by_id);
    for (auto& migration : migrations) migration = std::move(by_id.at(migration.id));
    return migrations;
}

Result<std::vector<JobRecord>> jobs_in(const Rows& rows, const Rows& notes) {
    return decode_table(rows, kJobRows, notes, decode_job);
}

Result<std::vector<AuditEntry>> audit_in(const Rows& rows) {
    return decode_table(rows, kAuditRows, rows, decode_audit);
}

Result<RoutingState> routing_state_in(const Rows& rows) {
    TRY(const bool is_old, needs_upgrade(rows));
    if (is_old) {
        TRY(const auto current, upgraded(rows));
        return routing_state_in(current);
    }
    TRY(auto state, routing_notes_in(rows));
    TRY(state.migrations, migrations_in(rows));
    return state;
}

Result<RoutingState> routing_notes_in(const Rows& rows) {
    RoutingState state;
    for (const auto& [key, number] : plain_counters(state)) {
        TRY(*number, read_number(rows, key));
    }
    TRY(const auto epoch, read_number(rows, kEpochNote));
    state.epoch = routing::Epoch(epoch);
    TRY(const auto phase, read_note(rows, kDefaultPhaseNote));
    TRY(state.default_phase, decode_phase(phase));
    TRY(state.keyspace_map, read_note(rows, kKeyspaceMapNote));
    TRY(const auto since, read_number(rows, kDefaultSinceNote));
    state.default_since = static_cast<WallMicros>(since);
    TRY(state.tenant_column, read_note(rows, kTenantColumnNote));
    TRY(const auto clusters, read_note(rows, kClustersNote));
    TRY(state.clusters, decode_clusters(clusters));
    TRY(const auto failover, read_note(rows, kFailoverNote));
    TRY(state.failover, decode_failover(failover));
    TRY(state.observations, observations_in(rows));
    TRY(state.adjustments, adjustments_in(rows));
    TRY(state.tables, tables_in(rows));
    TRY(state.service, service_in(rows));
    TRY(state.cleanups, notes_below(rows, kCleanupNotes));
    return state;
}

}  // namespace penumbra::control
