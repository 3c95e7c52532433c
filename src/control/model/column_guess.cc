#include "control/model/column_guess.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "config/registry.h"
#include "routing/own_tables.h"
#include "routing/scope.h"

namespace penumbra::control {

namespace {

std::string lower_case_letters(std::string_view name) {
    std::string letters;
    for (const char letter : name) {
        if (letter != '_') letters += static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    }
    return letters;
}

}  // namespace

bool has_tenant_tables(const cql::Schema& schema, const routing::TenantColumns& columns) {
    return std::ranges::any_of(schema.tables(), [&](const cql::Table* table) {
        return !routing::belongs_to_server(schema, *table) && columns.column_of(*table) != nullptr;
    });
}

const cql::ColumnDef* guess_tenant_column(const cql::Table& table, const routing::TenantColumns& columns) {
    if (columns.column_of(table)) return nullptr;
    const auto wanted = lower_case_letters(columns.name());
    for (const auto* column : table.partition_key()) {
        const auto name = lower_case_letters(column->name);
        const bool is_near =
            name == wanted || name + "id" == wanted || (wanted.size() > 5 && config::edit_distance(name, wanted) <= 1);
        if (is_near || name.find("tenant") != std::string::npos) return column;
    }
    return nullptr;
}

std::string tenant_column_hint(const cql::Schema& schema, const cql::Table& table,
                               const routing::TenantColumns& columns) {
    const auto* column = guess_tenant_column(table, columns);
    if (!column) return {};
    if (!has_tenant_tables(schema, columns))
        return fmt::format("; if {0} is the tenant column, restart with --tenant-column {0}", column->name);
    return fmt::format("; if {0} is the tenant column, restart with --tenant-rules {1}.{2}={0}", column->name,
                       table.keyspace, table.name);
}

}  // namespace penumbra::control
