#include "upgrade/state/old_checkpoints.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include <fmt/format.h>

#include "control/store/checkpoint_store.h"
#include "control/store/row_json.h"

namespace penumbra::upgrade {

namespace {

using control::CheckpointRow;

/// Returns 0 unless the migration's copy is running.
std::uint64_t rows_of_running_copy(const control::Rows& rows, std::uint64_t id) {
    std::uint64_t count = 0;
    const auto migration = rows.find(control::row_key(control::kMigrationRows, id));
    if (migration == rows.end()) return 0;
    edited_json(migration->second, [&count](boost::json::value& row) {
        if (row.at("copy_state") == "running") count = control::count_column(row.as_object(), "copy_rows");
    });
    return count;
}

/// The first releases counted the rows only in the migration. The count goes to the table of `range`.
void add_count(RowEditor& editor, std::uint64_t id, const CheckpointRow& range) {
    const auto count = rows_of_running_copy(editor.rows(), id);
    if (count == 0) return;
    control::Batch batch;
    control::CheckpointStore::replace(batch, routing::ScopeId(static_cast<std::uint32_t>(id)), {},
                                      {{"copy:" + range.keyspace, range.table, {}, fmt::format("rows {}", count)}});
    editor.apply(batch.changes.front());
}

}  // namespace

void upgrade_checkpoints(RowEditor& editor) {
    std::map<std::uint64_t, CheckpointRow> first_ranges;
    std::set<std::uint64_t> counted;
    for (const auto& [key, text] : control::rows_with_prefix(editor.rows(), control::kCheckpointRows)) {
        edited_json(text, [&](boost::json::value& value) {
            const auto& row = value.as_object();
            const auto id = control::count_column(row, "scope");
            const auto keyspace = control::text_column(row, "keyspace");
            const auto tenant = control::text_column(row, "tenant");
            if (keyspace.starts_with("copy:") && tenant.starts_with("rows ")) counted.insert(id);
            if (keyspace.contains(':')) return;
            // Only the schema has the token of a tenant's partition, so the copy reads that partition again.
            if (!tenant.empty()) return editor.remove(key);
            first_ranges.try_emplace(id, CheckpointRow{keyspace, control::text_column(row, "tbl"), {}, {}});
        });
    }
    for (const auto& [id, range] : first_ranges) {
        if (!counted.contains(id)) add_count(editor, id, range);
    }
}

}  // namespace penumbra::upgrade
