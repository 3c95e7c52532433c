#include "routing/scope.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "cql/types/value.h"

namespace penumbra::routing {

namespace {

bool glob(std::string_view pattern, std::string_view text) {
    // The classic two-pointer match: on a mismatch go back to the last star and let it swallow one more character.
    std::size_t p = 0, t = 0, star = std::string_view::npos, resume = 0;
    while (t < text.size()) {
        if (p < pattern.size() && pattern[p] == '*') {
            star = p++;
            resume = t;
        } else if (p < pattern.size() && pattern[p] == text[t]) {
            ++p;
            ++t;
        } else if (star != std::string_view::npos) {
            p = star + 1;
            t = ++resume;
        } else {
            return false;
        }
    }
    while (p < pattern.size() && pattern[p] == '*') ++p;
    return p == pattern.size();
}

bool globs_meet(std::string_view a, std::string_view b) {
    if (!a.contains('*')) return glob(b, a);
    if (!b.contains('*')) return glob(a, b);
    // The stars of each pattern can take the middle of the other, so only the ends must agree.
    const auto head = std::min(a.find('*'), b.find('*'));
    const auto tail = std::min(a.size() - a.rfind('*'), b.size() - b.rfind('*')) - 1;
    return a.starts_with(b.substr(0, head)) && a.ends_with(b.substr(b.size() - tail));
}

bool share_a_tenant(const std::vector<std::string>& some, const std::vector<std::string>& others) {
    // Most migrations have one tenant, and some have 100,000.
    if (some.size() == 1) return std::ranges::contains(others, some.front());
    const std::set<std::string_view> known(others.begin(), others.end());
    return std::ranges::any_of(some, [&known](const auto& tenant) { return known.contains(tenant); });
}

}  // namespace

Result<TablePattern> TablePattern::parse(std::string_view text) {
    const auto dot = text.find('.');
    if (dot == std::string_view::npos || dot == 0 || dot + 1 == text.size() ||
        text.find('.', dot + 1) != std::string_view::npos) {
        return fail(
            Errc::invalid_argument,
            fmt::format("'{}' is not a table pattern. Write KEYSPACE.TABLE, where * is a wildcard: media.*, *.users",
                        text));
    }
    if (text.size() > 256 || std::ranges::count(text, '*') > 8) {
        return fail(Errc::invalid_argument,
                    fmt::format("table pattern '{}' is too long or has more than 8 wildcards", text.substr(0, 64)));
    }
    TablePattern pattern;
    pattern.text_ = text;
    pattern.keyspace_ = text.substr(0, dot);
    pattern.table_ = text.substr(dot + 1);
    return pattern;
}

bool TablePattern::matches(std::string_view keyspace, std::string_view table) const {
    return glob(keyspace_, keyspace) && glob(table_, table);
}

bool TablePattern::matches_keyspace(std::string_view keyspace) const {
    return glob(keyspace_, keyspace);
}

bool TablePattern::overlaps(const TablePattern& other) const {
    return globs_meet(keyspace_, other.keyspace_) && globs_meet(table_, other.table_);
}

bool Scope::covers_table(std::string_view keyspace, std::string_view table) const {
    if (is_system_keyspace(keyspace)) return false;
    const auto hit = [&](const TablePattern& pattern) { return pattern.matches(keyspace, table); };
    if (std::ranges::any_of(deny, hit)) return false;
    return allow.empty() || std::ranges::any_of(allow, hit);
}

// Only a pattern for all tables matches the empty name.
bool Scope::covers_keyspace(std::string_view keyspace) const {
    return covers_table(keyspace, {}) &&
           std::ranges::none_of(deny, [keyspace](const auto& pattern) { return pattern.matches_keyspace(keyspace); });
}

bool Scope::reaches_keyspace(std::string_view keyspace) const {
    const auto denies_all = [keyspace](const auto& pattern) { return pattern.matches(keyspace, {}); };
    const auto allows_some = [keyspace](const auto& pattern) { return pattern.matches_keyspace(keyspace); };
    return !is_system_keyspace(keyspace) && std::ranges::none_of(deny, denies_all) &&
           (allow.empty() || std::ranges::any_of(allow, allows_some));
}

bool Scope::can_select(const cql::Table& table, const TenantColumns& tenant_column) const {
    if (all_tenants()) return true;
    const auto* column = tenant_column.column_of(table);
    if (column == nullptr || (!splits_partitions && column->kind != cql::ColumnKind::partition_key)) return false;
    // A tenant that is no value of the column has no rows in the table.
    return std::ranges::any_of(tenants,
                               [column](const auto& one) { return cql::from_text(*column->type, one).has_value(); });
}

bool Scope::names(std::string_view keyspace, std::string_view table) const {
    const auto takes_all = [&](const Scope& other) { return other.all_tenants() && other.names(keyspace, table); };
    return covers_table(keyspace, table) && std::ranges::none_of(except, takes_all);
}

bool Scope::names(const cql::Table& table) const {
    return names(table.keyspace, table.name);
}

bool Scope::moves(const cql::Table& table, const TenantColumns& tenant_column) const {
    return names(table) && can_select(table, tenant_column);
}

bool Scope::overlaps(const Scope& other) const {
    if (!all_tenants() && !other.all_tenants() && !share_a_tenant(tenants, other.tenants)) return false;
    if (allow.empty() || other.allow.empty()) {
        // One covers everything but its deny list: they meet unless that list names the whole of the other's.
        const auto& wide = allow.empty() ? *this : other;
        const auto& narrow = allow.empty() ? other : *this;
        if (narrow.allow.empty()) return true;
        return std::ranges::any_of(narrow.allow, [&](const auto& pattern) {
            return std::ranges::find(wide.deny, pattern) == wide.deny.end();
        });
    }
    for (const auto& mine : allow) {
        for (const auto& theirs : other.allow) {
            if (!mine.overlaps(theirs)) continue;
            const bool denied = std::ranges::find(deny, theirs) != deny.end() ||
                                std::ranges::find(other.deny, mine) != other.deny.end();
            if (!denied) return true;
        }
    }
    return false;
}

}  // namespace penumbra::routing
