#include "routing/scope_map.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cql/types/value.h"

namespace penumbra::routing {

namespace {

/// Scopes with the same key cover the same tables.
std::string selector_key(const Scope& scope, const std::vector<bool>& fits) {
    std::string key{scope.all_tenants() ? 'w' : 'n', scope.splits_partitions ? 's' : '-'};
    for (const bool fit : fits) key += fit ? '1' : '0';
    for (const auto& pattern : scope.allow) key += fmt::format("+{}:{}", pattern.text().size(), pattern.text());
    for (const auto& pattern : scope.deny) key += fmt::format("-{}:{}", pattern.text().size(), pattern.text());
    for (const auto& left_out : scope.except) key += fmt::format("({})", selector_key(left_out, {}));
    return key;
}

}  // namespace

ScopeMap::ScopeMap(cql::SchemaPtr schema, TenantColumns tenant_column)
    : schema_(std::move(schema)), tenant_column_(std::move(tenant_column)) {
    if (!schema_) return;
    for (const auto* table : schema_->tables()) {
        if (is_system_keyspace(table->keyspace)) continue;
        const auto* base = table->is_view ? schema_->table(table->keyspace, table->base) : nullptr;
        auto& entry = tables_.emplace_back(Table{table, base ? base : table});
        auto key = tenant_column_.of(*entry.base);
        entry.tenant_column = key.column;
        entry.separator = std::move(key.separator);
        if (!entry.tenant_column) continue;
        const auto& type = entry.tenant_column->type;
        const auto known =
            std::ranges::find_if(types_, [&](const TenantType& one) { return cql::same_type(*one.type, *type); });
        entry.tenant_type = static_cast<std::size_t>(known - types_.begin());
        if (known == types_.end()) types_.push_back({type});
    }
    std::ranges::sort(tables_, {}, &Table::table);
}

std::optional<std::size_t> ScopeMap::find(std::string_view keyspace, std::string_view name) const {
    const auto* table = schema_ ? schema_->table(keyspace, name) : nullptr;
    const auto found = std::ranges::lower_bound(tables_, table, {}, &Table::table);
    if (found == tables_.end() || found->table != table) return std::nullopt;
    return found - tables_.begin();
}

void ScopeMap::add(std::string_view name, const Scope& scope, std::vector<std::string>* warnings) {
    std::vector<std::pair<std::size_t, Bytes>> values;
    std::vector<bool> fits(types_.size());
    for (std::size_t type = 0; type < types_.size(); ++type) {
        for (const auto& tenant : scope.tenants) {
            auto value = cql::from_text(*types_[type].type, tenant);
            if (value) {
                values.emplace_back(type, std::move(value).value());
                fits[type] = true;
            } else if (warnings) {
                warn(name, scope, type, tenant, value.error(), *warnings);
            }
        }
    }
    const TenantTable::Owner owner{static_cast<std::uint32_t>(selector_of_.size()), selector_for(scope, fits)};
    selector_of_.push_back(owner.selector);
    for (const auto& [type, value] : values) types_[type].tenants.put(value, owner);
    if (!scope.all_tenants()) return;
    for (auto& table : tables_) {
        if (table.selectors[owner.selector]) table.whole = owner.migration;
    }
}

std::uint32_t ScopeMap::selector_for(const Scope& scope, const std::vector<bool>& fits) {
    // The tables of a rest depend on the migrations before it, so it shares no selector.
    const auto key = scope.is_rest ? fmt::format("r{}", selector_of_.size()) : selector_key(scope, fits);
    const auto [known, is_new] = selectors_.try_emplace(key, selectors_.size());
    if (!is_new) return known->second;
    outlines_.push_back(
        std::make_shared<const Scope>(Scope{.tenants = std::vector<std::string>(scope.all_tenants() ? 0 : 1),
                                            .allow = scope.allow,
                                            .deny = scope.deny,
                                            .splits_partitions = scope.splits_partitions,
                                            .is_rest = scope.is_rest}));
    for (auto& table : tables_) {
        const bool covers = scope.moves(*table.base, tenant_column_) && !(scope.is_rest && table.whole);
        table.selectors.push_back(covers);
        table.claims.push_back(!scope.all_tenants() && scope.names(*table.base));
        table.has_named_tenants |= covers && !scope.all_tenants();
    }
    return known->second;
}

void ScopeMap::warn(std::string_view name, const Scope& scope, std::size_t type, std::string_view tenant,
                    const Error& why, std::vector<std::string>& warnings) const {
    const auto first = std::ranges::find_if(tables_, [&](const Table& table) {
        return table.tenant_column && table.tenant_type == type && scope.names(*table.base);
    });
    if (first == tables_.end()) return;
    warnings.push_back(fmt::format("migration {}: tenant '{}' is not a valid value for {}.{} ({}): {}", name, tenant,
                                   first->base->cql_name(), first->tenant_column->name, cql::to_cql(*types_[type].type),
                                   why.what));
}

}  // namespace penumbra::routing
