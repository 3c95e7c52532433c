#include "proxy/ddl/key_change.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/inject.h"
#include "cql/ddl/effect.h"
#include "schema/owed_schema.h"

namespace penumbra::proxy {

namespace {

/// The table after an ALTER TABLE, as far as the names of its columns go.
cql::Table altered(cql::Table table, const cql::Statement& statement) {
    for (const auto& [from, to] : cql::ddl::renamed_columns(statement)) {
        const auto found = std::ranges::find(table.columns, from, &cql::ColumnDef::name);
        if (found != table.columns.end()) found->name = to;
    }
    for (const auto& name : cql::ddl::altered_columns(statement)) {
        if (cql::ddl::removes_data(statement)) {
            std::erase_if(table.columns, [&name](const auto& column) { return column.name == name; });
        } else if (!table.column(name)) {
            table.columns.push_back({name, cql::scalar(cql::TypeKind::blob)});
        }
    }
    return table;
}

bool is_same_key(const routing::TenantKey& left, const routing::TenantKey& right) {
    if (!left.column || !right.column) return left.column == right.column;
    return *left.column == *right.column && left.separator == right.separator;
}

}  // namespace

std::string key_change_refusal(const cql::Statement& statement, std::string_view keyspace,
                               const routing::Router& router) {
    const auto object = schema::object_of(statement, keyspace);
    const auto* table = router.schema() ? router.schema()->table(object.keyspace, object.name) : nullptr;
    if (!table || table->is_view || INJECT("proxy.allow_key_change")) return {};
    const auto after = altered(*table, statement);
    if (is_same_key(router.tenant_column().of(*table), router.tenant_column().of(after))) return {};
    // ADD and DROP cannot touch the partition key.
    using Among = routing::Router::Among;
    const auto among = cql::ddl::renamed_columns(statement).empty() ? Among::splitting : Among::all;
    if (!router.pins_tenant_key(object.keyspace, object.name, among)) return {};
    return fmt::format(
        "Penumbra cannot change the tenant column of {} after a migration of its tenants has begun, because existing "
        "rows would belong to a cluster that lacks them. Create a new table instead. The statement was not executed",
        table->cql_name());
}

}  // namespace penumbra::proxy
