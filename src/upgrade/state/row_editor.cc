#include "upgrade/state/row_editor.h"

#include <exception>

#include <boost/json.hpp>

#include "control/store/row_json.h"

namespace penumbra::upgrade {

void RowEditor::apply(control::RowChange change) {
    const auto stored = rows_.find(change.key);
    change.before = stored == rows_.end() ? std::nullopt : std::optional(stored->second);
    if (change.before == change.after) return;
    control::apply_changes({change}, rows_);
    changes_.push_back(std::move(change));
}

void RowEditor::edit(std::string_view key, const Edit& change) {
    const auto stored = rows_.find(key);
    if (stored == rows_.end()) return;
    const bool is_note = key.starts_with(control::kNoteRows);
    const auto before = is_note ? control::read_note(rows_, key) : Result<std::string>(stored->second);
    const auto after = before ? edited_json(before.value(), change) : std::nullopt;
    if (!after || *after == before.value()) return;
    apply(is_note ? control::note_change(key, *after) : control::RowChange{std::string(key), after});
}

std::optional<std::string> edited_json(std::string_view text, const RowEditor::Edit& change) {
    boost::json::parse_options options;
    options.allow_invalid_utf8 = true;  // An error text may be cut inside a character.
    try {
        const auto before = boost::json::parse(text, {}, options);
        auto after = before;
        change(after);
        return after == before ? std::string(text) : boost::json::serialize(after);
    } catch (const std::exception&) {
        return std::nullopt;
    }
}

void add_missing(boost::json::value& object, const boost::json::value& defaults) {
    for (const auto& [name, value] : defaults.as_object()) object.as_object().emplace(name, value);
}

}  // namespace penumbra::upgrade
