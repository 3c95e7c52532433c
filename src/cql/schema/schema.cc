#include "cql/schema/schema.h"

#include <algorithm>
#include <array>
#include <cctype>

#include "base/enum_names.h"
#include "cql/schema/index_columns.h"

namespace penumbra::cql {

namespace {

/// The condition of a view as a set of its parts: servers and people write them in any order and spacing.
std::vector<std::string> conjuncts(std::string_view where) {
    std::vector<std::string> parts(1);
    char quote = 0;
    for (std::size_t i = 0; i < where.size(); ++i) {
        const char c = where[i];
        if (quote == 0 && std::isspace(static_cast<unsigned char>(c))) {
            const auto word = where.substr(i + 1, 3);
            const bool ends = i + 4 < where.size() && std::isspace(static_cast<unsigned char>(where[i + 4]));
            if (ends && (word == "AND" || word == "and")) {
                parts.emplace_back();
                i += 3;
            }
            continue;
        }
        if (c == '\'' || c == '"') quote = quote == 0 ? c : quote == c ? 0 : quote;
        if (c == '"') continue;
        parts.back() += quote == 0 ? static_cast<char>(std::tolower(static_cast<unsigned char>(c))) : c;
    }
    std::ranges::sort(parts);
    return parts;
}

void compare_indexes(const Table& left, const Table& right, std::vector<std::string>& found) {
    for (const auto& index : left.indexes) {
        if (std::ranges::find(right.indexes, index.target, &Index::target) == right.indexes.end())
            found.push_back(left.cql_name() + " has no index on " + index.target);
    }
}

}  // namespace

std::string index_target(std::string_view stored) {
    if (const auto several = parse_index_columns(stored)) return several->columns.front();
    // Of a frozen collection as a whole: ScyllaDB names the column alone.
    if (stored.starts_with("full(") && stored.ends_with(')')) stored = stored.substr(5, stored.size() - 6);
    std::string target;
    std::ranges::copy_if(stored, std::back_inserter(target), [](char c) { return c != '"'; });
    return target;
}

ENUM_NAMES(ColumnKind, partition_key, clustering, static_, regular);
std::string_view to_string(ColumnKind kind) {
    return enum_name(kind);
}

bool ColumnDef::operator==(const ColumnDef& other) const {
    return name == other.name && kind == other.kind && position == other.position && descending == other.descending &&
           type->frozen == other.type->frozen && same_type(*type, *other.type);
}

const ColumnDef* Table::column(std::string_view column_name) const {
    const auto found = std::ranges::find(columns, column_name, &ColumnDef::name);
    return found == columns.end() ? nullptr : &*found;
}

std::vector<const ColumnDef*> Table::of_kind(ColumnKind kind) const {
    std::vector<const ColumnDef*> found;
    for (const auto& column : columns) {
        if (column.kind == kind) found.push_back(&column);
    }
    return found;
}

std::string Table::own_cql_name() const {
    return own_keyspace.empty() ? cql_name() : quote_identifier(own_keyspace) + "." + quote_identifier(name);
}

/// tombstone_gc.cc of ScyllaDB. A repair may end at any time, and a single replica does not wait for one.
std::optional<std::int64_t> Table::dropped_at(const std::string& column_name) const {
    constexpr std::int64_t kMostMillis = 100'000'000'000'000;
    const auto found = dropped.find(column_name);
    if (found == dropped.end()) return std::nullopt;
    return found->second > kMostMillis ? found->second : (found->second + 1) * 1000;
}

std::chrono::seconds Table::tombstone_life() const {
    constexpr std::int64_t kForever = INT32_MAX;
    if (tombstone_gc == "disabled") return std::chrono::seconds(kForever);
    if (tombstone_gc == "repair")
        return std::chrono::seconds(has_one_replica ? 0 : std::min(propagation_delay, kForever));
    return std::chrono::seconds(tombstone_gc == "immediate" ? 0 : gc_grace_seconds);
}

std::string Table::cql_name() const {
    return quote_identifier(keyspace) + "." + quote_identifier(name);
}

const Table* Schema::table(std::string_view keyspace, std::string_view name) const {
    const auto tables = tables_.find(keyspace);
    if (tables == tables_.end()) return nullptr;
    const auto found = tables->second.find(name);
    return found == tables->second.end() ? nullptr : &found->second;
}

TypePtr Schema::udt(std::string_view keyspace, std::string_view name) const {
    const auto types = udts_.find(keyspace);
    if (types == udts_.end()) return nullptr;
    const auto found = types->second.find(name);
    return found == types->second.end() ? nullptr : found->second;
}

std::vector<const Table*> Schema::tables() const {
    std::vector<const Table*> all;
    for (const auto& [keyspace, tables] : tables_) {
        for (const auto& [name, table] : tables) all.push_back(&table);
    }
    return all;
}

std::vector<TypePtr> Schema::udts(std::string_view keyspace) const {
    std::vector<TypePtr> all;
    if (const auto types = udts_.find(keyspace); types != udts_.end()) {
        for (const auto& [name, type] : types->second) all.push_back(type);
    }
    return all;
}

bool Schema::is_servers_own(const Table& table) const {
    if (!is_scylla()) return false;
    const std::string_view name = table.name;
    if (table.is_view) {
        const auto* base = this->table(table.keyspace, table.base);
        return base != nullptr && name.ends_with("_index") &&
               std::ranges::find(base->indexes, name.substr(0, name.size() - 6), &Index::name) != base->indexes.end();
    }
    for (const std::string_view suffix : {"$paxos", "_scylla_cdc_log"}) {
        if (name.ends_with(suffix) && this->table(table.keyspace, name.substr(0, name.size() - suffix.size())))
            return true;
    }
    return table.keyspace == "audit" && name == "audit_log" && table.column("event_time") && table.column("category");
}

const OptionValues& Schema::keyspace_options(std::string_view keyspace) const {
    static const OptionValues kNone;
    const auto found = keyspace_options_.find(keyspace);
    return found == keyspace_options_.end() ? kNone : found->second;
}

bool Schema::has_same_keyspace(const Schema& other, std::string_view keyspace) const {
    const auto ours = tables_.find(keyspace);
    const auto theirs = other.tables_.find(keyspace);
    const auto is_same_type = [](const TypePtr& left, const TypePtr& right) { return same_type(*left, *right); };
    return ours != tables_.end() && theirs != other.tables_.end() && ours->second == theirs->second &&
           std::ranges::equal(udts(keyspace), other.udts(keyspace), is_same_type) &&
           keyspace_options(keyspace) == other.keyspace_options(keyspace) && functions_ == other.functions_ &&
           features_ == other.features_;
}

const Table* Schema::base_of_cdc_log(const Table& log) const {
    constexpr std::string_view kSuffix = "_scylla_cdc_log";
    if (!log.name.ends_with(kSuffix) || !is_scylla()) return nullptr;
    return table(log.keyspace, std::string_view(log.name).substr(0, log.name.size() - kSuffix.size()));
}

void Schema::add_table(Table table) {
    std::ranges::sort(table.columns, [](const ColumnDef& a, const ColumnDef& b) {
        if (a.kind != b.kind) return a.kind < b.kind;
        if (a.position != b.position) return a.position < b.position;
        return a.name < b.name;
    });
    auto& tables = tables_[table.keyspace];
    const auto name = table.name;
    tables.insert_or_assign(name, std::move(table));
}

void Schema::add_udt(TypePtr type) {
    auto& types = udts_[type->keyspace];
    const auto name = type->name;
    types.insert_or_assign(name, std::move(type));
}

bool is_system_keyspace(std::string_view keyspace) {
    static constexpr std::array kNames{
        "system", "system_schema", "system_auth", "system_distributed", "system_traces", "system_views",
        "system_virtual_schema", "system_distributed_everywhere", "system_replicated_keys", "system_cluster_metadata",
        // Cassandra 6
        "system_accord", "system_accord_debug", "system_accord_debug_remote", "system_metrics",
        // DataStax Enterprise
        "dse_analytics", "dse_insights", "dse_insights_local", "dse_leases", "dse_perf", "dse_security", "dse_system",
        "dse_system_local", "solr_admin", "system_backups"};
    return std::ranges::find(kNames, keyspace) != kNames.end();
}

std::string tombstone_setting(const Table& table) {
    if (table.tombstone_gc.empty() || table.tombstone_gc == "timeout")
        return "gc_grace_seconds = " + std::to_string(table.gc_grace_seconds);
    auto mode = "tombstone_gc = " + table.tombstone_gc;
    if (table.tombstone_gc != "repair") return mode;
    return mode + (table.has_one_replica ? " with one replica"
                                         : " with a delay of " + std::to_string(table.propagation_delay) + " s");
}

std::string type_problem(const DataType& udt) {
    const auto field = std::ranges::find_if(udt.elements, [](const TypePtr& type) { return is_unreadable(*type); });
    if (field == udt.elements.end()) return {};
    return "Penumbra cannot read the field " + udt.field_names[static_cast<std::size_t>(field - udt.elements.begin())] +
           " of the type " + quote_identifier(udt.keyspace) + "." + quote_identifier(udt.name) +
           ". Drop the type, or create it on the other cluster by hand";
}

std::string mask_problem(const Table& table) {
    if (table.masked.empty()) return {};
    if (!table.rights_error.empty()) {
        return table.cql_name() + " has masked columns, and the permissions of the user " + table.masked_for +
               " cannot be listed: " + table.rights_error;
    }
    std::string names;
    for (const auto& name : table.masked) names += (names.empty() ? "" : ", ") + name;
    return table.cql_name() + " shows the user " + table.masked_for + " masked values of " + names +
           ": GRANT UNMASK ON TABLE " + table.own_cql_name() + " TO " + quote_identifier(table.masked_for);
}

std::vector<std::string> differences(const Table& left, const Table* right) {
    std::vector<std::string> found;
    if (right == nullptr) {
        found.push_back(left.cql_name() + " is missing");
        return found;
    }
    const auto& name = left.cql_name();
    for (const auto& column : left.columns) {
        const auto* twin = right->column(column.name);
        if (twin == nullptr) {
            found.push_back(name + " has no column " + column.name);
        } else if (twin->kind != column.kind || twin->position != column.position) {
            found.push_back(name + "." + column.name + " is " + std::string(to_string(twin->kind)) + " instead of " +
                            std::string(to_string(column.kind)));
        } else if (twin->descending != column.descending) {
            found.push_back(name + "." + column.name + " has the opposite clustering order");
        } else if (!same_type(*twin->type, *column.type) ||
                   twin->type->is_multi_cell() != column.type->is_multi_cell()) {
            found.push_back(name + "." + column.name + " is " + to_cql(*twin->type) + " instead of " +
                            to_cql(*column.type));
        }
    }
    if (left.default_ttl != right->default_ttl) {
        found.push_back(name + " has default_time_to_live = " + std::to_string(right->default_ttl) + " instead of " +
                        std::to_string(left.default_ttl));
    }
    compare_indexes(left, *right, found);
    if (left.is_view != right->is_view) {
        found.push_back(name + (left.is_view ? " is a table instead of a view" : " is a view instead of a table"));
    } else if (left.base != right->base) {
        found.push_back(name + " is a view of " + right->base + " instead of " + left.base);
    } else if (left.is_view && conjuncts(left.where_clause) != conjuncts(right->where_clause)) {
        found.push_back(name + " selects rows WHERE " + right->where_clause + " instead of " + left.where_clause);
    }
    return found;
}

}  // namespace penumbra::cql
