#include "upgrade/state/state_upgrade.h"

#include <string>
#include <utility>

#include "control/store/state_format.h"
#include "upgrade/state/old_checkpoints.h"
#include "upgrade/state/old_jobs.h"
#include "upgrade/state/old_migrations.h"
#include "upgrade/state/old_notes.h"
#include "upgrade/state/row_editor.h"

namespace penumbra::upgrade {

namespace {

/// The format note had the default phase, and after a space the keyspace map. Returns the changes that move both.
control::RowChanges free_format_note(const control::Rows& rows) {
    const auto note = control::read_note(rows, control::kFormatNote);
    const auto stored = rows.find(control::kFormatNote);
    if (!note || stored == rows.end() || stored->second == control::unfinished_format_change().after) return {};
    const auto& text = note.value();
    const auto space = text.find(' ');
    return {control::note_change(control::kDefaultPhaseNote, text.substr(0, space)),
            control::note_change(control::kKeyspaceMapNote, space == std::string::npos ? "" : text.substr(space + 1))};
}

}  // namespace

std::vector<control::RowChanges> upgrade_state(const control::Rows& rows) {
    if (const auto is_old = control::needs_upgrade(rows); !is_old || !is_old.value()) return {};
    RowEditor editor(rows);
    upgrade_jobs(editor);
    upgrade_migrations(editor);
    upgrade_checkpoints(editor);
    upgrade_notes(editor);
    auto steps = control::in_steps(editor.take_changes());
    if (steps.empty()) steps.emplace_back();

    // The first transaction locks earlier releases out, and the last one completes the upgrade.
    const auto add_to = [&editor](control::RowChanges& step, const control::RowChanges& changes) {
        for (const auto& change : changes) editor.apply(change);
        step.append_range(editor.take_changes());
    };
    add_to(steps.front(), free_format_note(rows));
    if (steps.size() > 1) add_to(steps.front(), {control::unfinished_format_change()});
    add_to(steps.back(), {control::format_change()});
    return steps;
}

}  // namespace penumbra::upgrade
