#include "proxy/plan/schema_select.h"

#include <algorithm>

namespace penumbra::proxy {

std::optional<std::string_view> object_column_of(std::string_view table) {
    if (table == "keyspaces") return "";
    if (table == "views") return "view_name";
    if (table == "types") return "type_name";
    if (table == "functions") return "function_name";
    if (table == "aggregates") return "aggregate_name";
    for (const auto* name : {"tables", "columns", "indexes", "triggers", "dropped_columns"}) {
        if (table == name) return "table_name";
    }
    return std::nullopt;
}

bool is_plain_schema_select(const cql::Statement& select) {
    const auto is_plain = [](const cql::Selector& one) {
        return one.expression.is(cql::TermKind::star) || one.expression.is(cql::TermKind::column);
    };
    return select.complete && object_column_of(select.table.name) && !select.select_json && !select.distinct &&
           select.group_by.empty() && !select.selectors.empty() && std::ranges::all_of(select.selectors, is_plain);
}

}  // namespace penumbra::proxy
