#include "schema/column_drop.h"

#include <algorithm>
#include <optional>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/ddl/effect.h"
#include "cql/language/parser.h"

namespace penumbra::schema {

ColumnDrop plan_column_drop(const OwedSchemaChange& change, const cql::Schema& primary, const cql::Schema& there,
                            const std::set<std::string>& added_later) {
    const auto statement = cql::parse(change.statement);
    const auto object = object_of(statement, change.keyspace);
    const auto* wanted = primary.table(object.keyspace, object.name);
    const auto* present = there.table(object.keyspace, object.name);
    if (present == nullptr) return {};
    std::vector<std::string> columns;
    std::optional<std::int64_t> at;
    for (const auto& name : cql::ddl::altered_columns(statement)) {
        const auto* column = present->column(name);
        if (column == nullptr) continue;
        if (const auto* again = wanted ? wanted->column(name) : nullptr; again != nullptr && *again == *column) {
            // The primary's record shows whether it applied a DROP that it did not confirm.
            const auto dropped = wanted->dropped_at(name).value_or(0);
            const bool is_applied = change.state != OwedSchemaChange::State::asked || dropped >= change.at;
            if (!is_applied || !added_later.contains(name)) continue;
            at = std::max({at.value_or(0), change.at, dropped});
        }
        columns.push_back(cql::quote_identifier(name));
    }
    if (columns.empty()) return {};
    auto text = fmt::format("ALTER TABLE {} DROP ({})", present->cql_name(), fmt::join(columns, ", "));
    if (at) text += fmt::format(" USING TIMESTAMP {}", *at);
    return {std::move(text), at.has_value()};
}

}  // namespace penumbra::schema
