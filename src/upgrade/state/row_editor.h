#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json/value.hpp>

#include "control/store/rows.h"

namespace penumbra::upgrade {

/// Changes a copy of the rows, and records the changes in their order. A crash may store only the first ones, so the
/// caller removes a row only after it has set everything that it derives from that row.
class RowEditor {
  public:
    /// May use the throwing accessors of Boost.JSON.
    using Edit = std::function<void(boost::json::value&)>;

    explicit RowEditor(control::Rows rows) : rows_(std::move(rows)) {}

    const control::Rows& rows() const { return rows_; }
    /// Skips a change that changes nothing. Once for each key.
    void apply(control::RowChange change);
    void remove(std::string_view key) { apply({std::string(key)}); }
    /// Edits the JSON of a row, or the JSON in the text of a note. Skips a row that is missing or damaged.
    void edit(std::string_view key, const Edit& change);
    control::RowChanges take_changes() { return std::exchange(changes_, {}); }

  private:
    control::Rows rows_;
    control::RowChanges changes_;
};

/// Returns the edited JSON, or nothing if `text` is damaged. An edit that changes nothing returns `text`.
std::optional<std::string> edited_json(std::string_view text, const RowEditor::Edit& change);

/// Adds the members of `defaults` that `object` lacks.
void add_missing(boost::json::value& object, const boost::json::value& defaults);

}  // namespace penumbra::upgrade
