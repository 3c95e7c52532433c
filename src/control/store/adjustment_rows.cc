#include "control/store/adjustment_rows.h"

#include <stdexcept>
#include <string_view>
#include <utility>

#include <boost/json.hpp>

#include "base/enum_names.h"
#include "control/store/row_json.h"

namespace penumbra::control {

ENUM_NAMES(Adjustment::Kind, tombstone_gc, cdc, vector_index, index, view);

namespace {

constexpr std::string_view kAdjustmentNotes = "notes/suspended:";

std::string adjustment_note(const Adjustment& adjustment) {
    return std::string(kAdjustmentNotes) + adjustment.key();
}

Adjustment decode_adjustment(const boost::json::object& in) {
    const auto kind = parse_enum<Adjustment::Kind>(text_column(in, "kind"));
    if (!kind) throw std::invalid_argument("its kind is unknown");
    return {in.at("on_target").as_bool() ? routing::Side::target : routing::Side::source,
            text_column(in, "keyspace"),
            text_column(in, "table"),
            *kind,
            text_column(in, "name"),
            text_column(in, "target"),
            text_column(in, "restore"),
            in.at("mirrored").as_bool()};
}

}  // namespace

RowChange adjustment_change(const Adjustment& adjustment) {
    const boost::json::object out{{"on_target", adjustment.side == routing::Side::target},
                                  {"keyspace", adjustment.keyspace},
                                  {"table", adjustment.table},
                                  {"kind", enum_name(adjustment.kind)},
                                  {"name", adjustment.name},
                                  {"target", adjustment.target},
                                  {"restore", adjustment.restore},
                                  {"mirrored", adjustment.is_mirrored}};
    return note_change(adjustment_note(adjustment), boost::json::serialize(out));
}

RowChange adjustment_removal(const Adjustment& adjustment) {
    return note_change(adjustment_note(adjustment), "");
}

Result<Adjustments> adjustments_in(const Rows& rows) {
    Adjustments found;
    for (const auto& [key, value] : rows_with_prefix(rows, kAdjustmentNotes)) {
        TRY(const auto text, read_note(rows, key));
        TRY(const auto adjustment, decode_row<Adjustment>(key, text, decode_adjustment));
        found.emplace(adjustment.key(), adjustment);
    }
    return found;
}

}  // namespace penumbra::control
