#include "control/tenants/column_advice.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include <fmt/format.h>

#include "control/model/column_guess.h"
#include "control/tenants/tenant_table.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

namespace {

/// The separator that at least half of the column's values contain. Empty if there is none.
std::string common_separator(const KeySample& sample, const cql::ColumnDef& column) {
    if (!routing::is_text(column) || sample.keys.empty()) return {};
    const TenantTable whole{sample.table, {&column}};
    for (const char separator : std::string_view("|:#/")) {
        const auto with = std::ranges::count_if(sample.keys, [&](const ListedKeys::Key& key) {
            return text_of(whole.tenant_in(key)).find(separator) != std::string_view::npos;
        });
        if (2 * static_cast<std::size_t>(with) >= sample.keys.size()) return {separator};
    }
    return {};
}

/// Numbers are left out, since they are equal by chance.
bool has_known_tenants(const KeySample& sample, const routing::TenantKey& key, const std::set<std::string>& known) {
    const auto kind = key.column->type->kind;
    if (!routing::is_text(*key.column) && kind != cql::TypeKind::uuid && kind != cql::TypeKind::timeuuid) return false;
    const TenantTable table{sample.table, key};
    return std::ranges::any_of(
        sample.keys, [&](const ListedKeys::Key& one) { return known.contains(table.name_of(table.tenant_in(one))); });
}

/// The key that the table should have. Without a column if its present one seems right.
routing::TenantKey better_key(const KeySample& sample, const routing::TenantColumns& columns,
                              const std::set<std::string>& known) {
    if (const auto present = columns.of(*sample.table); present.column) {
        if (!present.is_in_partition_key() || !present.separator.empty()) return {};
        auto separator = common_separator(sample, *present.column);
        return separator.empty() ? routing::TenantKey() : routing::TenantKey{present.column, std::move(separator)};
    }
    const auto* guessed = guess_tenant_column(*sample.table, columns);
    for (const auto* column : sample.table->partition_key()) {
        routing::TenantKey key{column, common_separator(sample, *column)};
        if (column == guessed || has_known_tenants(sample, key, known)) return key;
    }
    return {};
}

}  // namespace

std::string most_common_column(const std::vector<KeySample>& samples, const routing::TenantColumns& columns) {
    std::map<std::string, std::size_t> votes;
    for (const auto& sample : samples) {
        if (const auto* guessed = guess_tenant_column(*sample.table, columns)) votes[guessed->name] += samples.size();
        for (const auto* column : sample.table->partition_key()) votes[column->name] += column->name == "id" ? 0U : 1U;
    }
    const auto best = std::ranges::max_element(votes, {}, [](const auto& one) { return one.second; });
    return best != votes.end() && best->second >= 2 ? best->first : "";
}

Task<std::vector<KeySample>> sample_keys(ClusterView* cluster, const cql::Schema* schema, Deadline by) {
    std::vector<KeySample> samples;
    const auto tables = sync::tables_in_scope(*schema, routing::Scope(), routing::TenantColumns());
    for (const auto* table : tables) {
        samples.push_back({table});
        if (by.passed(Shard::here().clock().now())) continue;
        const KeyQuestion question{table->keyspace, table->name, 200};
        auto page = co_await cluster->list_keys(question, by);
        // The check of the rights reports a table that cannot be read.
        if (page) samples.back().keys = std::move(page.value().keys);
    }
    co_return samples;
}

std::vector<std::string> advise_tenant_columns(const cql::Schema& schema, const std::vector<KeySample>& samples,
                                               const routing::TenantColumns& columns) {
    std::vector<std::string> advice;
    for (const auto& rule : columns.unused_rules(schema)) {
        advice.push_back(fmt::format(
            "the rule {} applies to no table: its column must be in the partition key, and a prefix requires text",
            rule));
    }
    if (!samples.empty() && !has_tenant_tables(schema, columns)) {
        const auto column = most_common_column(samples, columns);
        advice.push_back(
            fmt::format("no table has the column {}, so only whole tables can move{}", columns.name(),
                        column.empty() ? "" : "; restart `penumbra serve` with --tenant-column " + column));
        return advice;
    }
    std::set<std::string> known;
    for (const auto& sample : samples) {
        const TenantTable table{sample.table, columns.of(*sample.table)};
        if (!table.key.is_in_partition_key()) continue;
        for (const auto& key : sample.keys) known.insert(table.name_of(table.tenant_in(key)));
    }
    std::vector<std::string> rules;
    for (const auto& sample : samples) {
        const auto key = better_key(sample, columns, known);
        if (!key.column) continue;
        rules.push_back(fmt::format("{}.{}={}{}{}", sample.table->keyspace, sample.table->name, key.column->name,
                                    key.separator.empty() ? "" : ":", key.separator));
    }
    if (rules.empty()) return advice;
    std::ranges::move(columns.rules(), std::back_inserter(rules));
    advice.push_back(fmt::format(
        "some tables appear to have the tenant in another column or as a key prefix; restart `penumbra serve` "
        "with --tenant-rules '{}'",
        fmt::join(rules, ",")));
    return advice;
}

}  // namespace penumbra::control
