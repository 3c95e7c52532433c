#include "proxy/split/merge_query.h"

#include <algorithm>

#include <fmt/format.h>

#include "cql/types/token.h"
#include "cql/types/value.h"
#include "proxy/plan/mergeable.h"
#include "proxy/plan/value_source.h"

namespace penumbra::proxy {

Result<MergeQuery> MergeQuery::make(const cql::Statement& select, const cql::ValuesView& values,
                                    const cql::Table& table, std::string_view tenant_column) {
    TRY(const auto binder, Binder::make(select, values));
    MergeQuery query;
    query.tenant_column_ = tenant_column;
    query.choose_order(select, table);

    std::vector<Binder::Edit> edits{{select.table.range, {table.cql_name(), {}}}};
    std::string hidden;
    for (const auto* column : query.key_) hidden += cql::quote_identifier(column->name) + ", ";
    hidden += cql::quote_identifier(tenant_column);
    const auto& first = select.selectors.front();
    query.selects_all_ = first.expression.is(cql::TermKind::star);
    if (counts_rows(select)) {
        query.count_name_ = first.alias.empty() ? "count" : first.alias;
        edits.push_back({first.expression.range, {hidden, {}}});
    } else if (!query.selects_all_) {
        edits.push_back({{first.expression.range.begin, first.expression.range.begin}, {hidden + ",", {}}});
    }

    // An invalid LIMIT stays in the text, so that the client gets the server's error.
    const auto limit = binder.integer(select.limit);
    if (limit && limit.value() > 0 && limit.value() <= INT32_MAX) {
        if (!counts_rows(select)) query.limit_ = static_cast<std::uint64_t>(*limit.value());
        edits.push_back({select.limit.range, {std::to_string(INT32_MAX), {}}});
    }
    query.text_ = binder.bind(select.range, std::move(edits));
    return query;
}

void MergeQuery::choose_order(const cql::Statement& select, const cql::Table& table) {
    key_ = table.partition_key();
    partition_columns_ = key_.size();
    by_token_ = !std::ranges::all_of(
        key_, [&](const auto* column) { return select.value_of(column->name) || in_term(select, column->name); });
    if (select.distinct) return;
    for (const auto* column : table.clustering()) {
        if (select.group_by.empty() || std::ranges::count(select.group_by, column->name, &cql::Term::text) > 0)
            key_.push_back(column);
        if (!select.order_by.empty() && select.order_by.front().column == column->name)
            is_reversed_ =
                column->descending != (select.order_by.front().direction == cql::Ordering::Direction::descending);
    }
}

MergeQuery::Key MergeQuery::key_of(const cql::Row& row) const {
    Key key;
    key.reserve(key_.size());
    for (std::size_t i = 0; i < key_.size(); ++i)
        key.push_back(copy_of((selects_all_ ? row[key_[i]->name] : row[i]).bytes()));
    return key;
}

Bytes MergeQuery::partition_of(const Key& key) const {
    const std::vector<BytesView> columns(key.begin(), key.begin() + static_cast<std::ptrdiff_t>(partition_columns_));
    Bytes partition;
    return cql::append_partition_key(columns, partition) ? partition : Bytes();  // no row has a key that is too long
}

std::weak_ordering MergeQuery::compare(const Key& left, const Key& right) const {
    if (by_token_ &&
        !std::equal(left.begin(), left.begin() + static_cast<std::ptrdiff_t>(partition_columns_), right.begin())) {
        const auto a = partition_of(left);
        const auto b = partition_of(right);
        const auto order = cql::murmur3_token(a) <=> cql::murmur3_token(b);
        return std::is_neq(order) ? order : a <=> b;
    }
    for (std::size_t i = 0; i < key_.size(); ++i) {
        const bool descends = i >= partition_columns_ && key_[i]->descending != is_reversed_;
        const auto order =
            cql::compare_values(*key_[i]->type, (descends ? right : left)[i], (descends ? left : right)[i]);
        if (std::is_neq(order)) return order;
    }
    return std::weak_ordering::equivalent;
}

}  // namespace penumbra::proxy
