#include "control/checks/find_row.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "control/tenants/key_pager.h"
#include "cql/types/value.h"

namespace penumbra::control {

namespace {

constexpr std::size_t kPage = 1000;

/// What is read of each row: the partition key where that tells all, since a server then reads one row per partition.
std::string select_of(const cql::Table& table, const cql::ColumnDef* tenant) {
    const bool in_key = tenant == nullptr || tenant->kind == cql::ColumnKind::partition_key;
    return fmt::format("SELECT {}{} FROM {}", in_key ? "DISTINCT " : "",
                       in_key ? partition_key_names(table) : cql::quote_identifier(tenant->name), table.cql_name());
}

}  // namespace

Task<Result<std::optional<std::string>>> find_row(cluster::Session* session, RowQuestion question, Deadline by) {
    using Answer = std::optional<std::string>;
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not known yet");
    const auto* known = schema->table(question.keyspace, question.table);
    if (known == nullptr) co_return Answer();
    const auto* tenant = question.tenant_column.empty() ? nullptr : known->column(question.tenant_column);
    std::set<Bytes> tenants;
    for (const auto& text : tenant ? question.tenants : std::vector<std::string>()) {
        if (auto value = cql::from_text(*tenant->type, text)) tenants.insert(std::move(value.value()));
    }
    cluster::QueryOptions options;
    options.by = by;
    const bool is_partition = tenant && tenant->kind == cql::ColumnKind::partition_key &&
                              known->partition_key().size() == 1 && question.separator.empty();
    if (is_partition && !question.of_others) {
        const auto text = fmt::format("SELECT {0} FROM {1} WHERE {0} = ? LIMIT 1", cql::quote_identifier(tenant->name),
                                      known->cql_name());
        for (const auto& one : tenants) {
            std::vector<cql::Cell> values{one};
            AWAIT_VALUE(const auto rows, session->execute(text, std::move(values), options));
            if (!rows.empty()) co_return Answer(cql::to_text(*tenant->type, one));
        }
        co_return Answer();
    }
    KeyPager pager(*session, select_of(*known, tenant), options);
    for (std::size_t keys = 0;;) {
        AWAIT_VALUE(const auto rows, pager.next(kPage));
        keys += rows.empty() ? kPage : rows.size();  // An empty page has passed tombstones.
        for (const auto row : rows) {
            if (tenant == nullptr) co_return Answer("");
            const auto cell = row[tenant->name];
            const auto value =
                routing::tenant_prefix(cell.has_value() ? cell.bytes() : BytesView(), question.separator);
            const bool named = cell.has_value() && tenants.contains(copy_of(value));
            if (named == question.of_others) continue;
            co_return Answer(cell.has_value() ? cql::to_text(*tenant->type, value) : std::string());
        }
        if (pager.paging_state().empty()) co_return Answer();
        if (by.passed(Shard::here().clock().now()) || (question.max_keys != 0 && keys >= question.max_keys))
            co_return fail(Errc::timeout, "the table is too large to scan within the time limit");
    }
}

}  // namespace penumbra::control
