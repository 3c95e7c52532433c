#include "upgrade/state/old_migrations.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "control/model/shadow_state.h"
#include "control/store/ownership_rows.h"
#include "control/store/record_rows.h"
#include "control/store/row_json.h"
#include "control/store/sync_note.h"
#include "upgrade/state/old_proof.h"

namespace penumbra::upgrade {

namespace {

using control::Rows;

constexpr std::string_view kOutdatedCopyNotes = "notes/copy_outdated:";

/// The id and the error of the newest job, by migration and kind.
using LastJobs = std::map<std::pair<std::uint64_t, std::string>, std::pair<std::uint64_t, std::string>>;

LastJobs last_jobs(const Rows& rows) {
    LastJobs jobs;
    const auto see = [&jobs](boost::json::value& value) {
        const auto& job = value.as_object();
        auto& last = jobs[{control::count_column(job, "scope"), control::text_column(job, "kind")}];
        const auto id = control::count_column(job, "id");
        if (id > last.first) last = {id, control::text_column(job, "error")};
    };
    for (const auto& [key, text] : control::rows_with_prefix(rows, control::kJobRows)) edited_json(text, see);
    return jobs;
}

/// Decodes a migration with the notes that its proof depends on.
Result<control::Migration> read_migration(const Rows& rows, const std::string& id) {
    Rows own;
    for (const auto* prefix : {"migrations/", "notes/verify_outdated:"}) {
        if (const auto found = rows.find(prefix + id); found != rows.end()) own.insert(*found);
    }
    TRY(auto migrations, control::migrations_in(own));
    auto& migration = migrations.front();
    TRY(const auto note, control::read_note(rows, std::string(control::kSyncNotes) + id));
    TRY(read_old_proof(note, rows.contains(std::string(kOutdatedCopyNotes) + id), migration));
    return std::move(migration);
}

/// The source's keyspaces in which a quorum leaves out a replica, by the counts that release 0.1.0 has stored.
std::vector<std::string> keyspaces_beyond_quorum(const Rows& rows) {
    std::vector<std::string> keyspaces;
    const auto see = [&keyspaces](boost::json::value& service) {
        const auto is_beyond = [](const auto& count) { return count.value().as_int64() > 2; };
        for (const auto& keyspace : service.at("replicas").at(0).as_object()) {
            if (std::ranges::any_of(keyspace.value().as_object(), is_beyond)) keyspaces.emplace_back(keyspace.key());
        }
    };
    if (const auto note = control::read_note(rows, control::kServiceNote)) edited_json(*note, see);
    return keyspaces;
}

/// Earlier releases copied and verified at a quorum, so a replica of the source may have rows that the target lacks.
void doubt_quorum_reads(control::Migration& migration, const std::vector<std::string>& keyspaces) {
    auto& sync = migration.sync;
    if (!routing::is_shadowed(migration.phase) || routing::primary_of(migration.phase) != routing::Side::source) return;
    const auto is_reached = [&migration](const std::string& name) { return migration.scope.reaches_keyspace(name); };
    if (sync.unread_replicas || std::ranges::none_of(keyspaces, is_reached)) return;
    sync.unread_replicas = routing::Side::source;
    control::apply(migration, control::event::WritesLost{"an earlier release has read only a quorum of the source"},
                   migration.verify.finished_at.value_or(migration.shadow_since.value_or(0)));
}

/// The first releases stored the reason of a failure with the job alone.
void add_reason(RowEditor& editor, const LastJobs& jobs, routing::ScopeId id, const std::string& kind) {
    const auto key = fmt::format("notes/{}_error:{}", kind, id.value());
    const auto job = jobs.find({id.value(), kind});
    if (job != jobs.end() && !editor.rows().contains(key)) editor.apply(control::note_change(key, job->second.second));
}

}  // namespace

void upgrade_migrations(RowEditor& editor) {
    const auto jobs = last_jobs(editor.rows());
    const auto keyspaces = keyspaces_beyond_quorum(editor.rows());
    for (const auto& [key, text] : control::rows_with_prefix(editor.rows(), control::kMigrationRows)) {
        const auto id = key.substr(control::kMigrationRows.size());
        auto read = read_migration(editor.rows(), id);
        if (!read) continue;
        auto& migration = read.value();
        doubt_quorum_reads(migration, keyspaces);
        if (migration.copy.state == control::CopyState::failed) add_reason(editor, jobs, migration.id, "copy");
        if (migration.verify.state == control::VerifyState::failed) add_reason(editor, jobs, migration.id, "verify");
        editor.apply(control::note_change("notes/verify_outdated:" + id, migration.verify.outdated));
        editor.apply(control::note_change(std::string(control::kSyncNotes) + id, control::encode_sync(migration)));
    }
    for (const auto& [key, text] : control::rows_with_prefix(editor.rows(), kOutdatedCopyNotes)) editor.remove(key);
}

}  // namespace penumbra::upgrade
