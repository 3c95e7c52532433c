#include "sync/rows/view_shape.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cql/types/scalars.h"

namespace penumbra::sync {

namespace {

using NamedValues = std::map<std::string, Bytes>;

NamedValues named_key(const TableShape& shape, const RowKey& key) {
    NamedValues named;
    auto values = shape.key_values(key.partition, key.clustering);
    auto next = values.begin();
    for (const auto* part : {&shape.partition_key(), &shape.clustering()}) {
        for (const auto& column : *part) {
            if (next != values.end()) named.emplace(column.name, (next++)->value_or(Bytes()));
        }
    }
    return named;
}

std::optional<RowKey> key_from_names(const TableShape& shape, const NamedValues& named) {
    RowKey key;
    std::vector<BytesView> components;
    for (const auto& column : shape.partition_key()) {
        if (!named.contains(column.name)) return std::nullopt;
        components.emplace_back(named.at(column.name));
    }
    // The servers refuse an empty or oversized partition key, so no row has one.
    if (!cql::append_partition_key(components, key.partition) || key.partition.empty()) return std::nullopt;
    key.token = cql::murmur3_token(key.partition);
    for (const auto& column : shape.clustering()) {
        if (!named.contains(column.name)) return std::nullopt;
        key.clustering.push_back(named.at(column.name));
    }
    return key;
}

}  // namespace

bool shares_tokens(const cql::Table& view, const cql::Table& table) {
    return std::ranges::equal(view.partition_key(), table.partition_key(), {}, &cql::ColumnDef::name,
                              &cql::ColumnDef::name);
}

std::optional<RowKey> ViewShape::key_in_table(const RowKey& view_key) const {
    return key_from_names(*table_, named_key(*view_, view_key));
}

std::optional<RowKey> ViewShape::key_in_view(const RowKey& table_key, const RowImage& row) const {
    if (table_key.is_static) return std::nullopt;
    auto named = named_key(*table_, table_key);
    for (const auto& cell : row.cells) {
        if (!cell.is_element) named.emplace(table_->column(cell.column).name, cell.value);
    }
    // ScyllaDB orders the rows of a global index by their tokens in the table. It computes that column.
    for (const auto& column : view_->clustering()) {
        if (table_->table().column(column.name) == nullptr && column.name.starts_with("idx_token"))
            named.emplace(column.name, cql::encode_bigint(table_key.token.value()));
    }
    return key_from_names(*view_, named);
}

std::optional<RowImage> ViewShape::expected(const RowKey& view_key, const std::optional<RowImage>& row) const {
    const auto table_key = key_in_table(view_key);
    const auto present_key = row && table_key ? key_in_view(*table_key, *row) : std::nullopt;
    if (!row || !present_key || !std::is_eq(view_->compare(*present_key, view_key))) return std::nullopt;
    RowImage image;
    for (std::size_t column = 0; column < view_->columns().size(); ++column) {
        const auto take = [&](const auto& values, auto& into) {
            for (const auto& value : values) {
                if (table_->column(value.column).name == view_->column(column).name)
                    into.emplace_back(value).column = column;
            }
        };
        take(row->cells, image.cells);
        take(row->wholes, image.wholes);
    }
    return image;
}

}  // namespace penumbra::sync
