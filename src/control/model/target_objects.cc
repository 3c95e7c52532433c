#include "control/model/target_objects.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

bool are_defined_alike(const cql::Table& one, const cql::Table* other) {
    return other != nullptr && cql::differences(one, other).empty() && cql::differences(*other, &one).empty() &&
           std::ranges::equal(one.masks | std::views::keys, other->masks | std::views::keys) &&
           one.row_ttl_column == other->row_ttl_column;
}

/// The tables of `schema` with a view that `other` lacks, or defines in another way.
void add_bases_of_unlike_views(const cql::Schema& schema, const cql::Schema& other, std::set<TableName>& bases) {
    for (const auto* view : schema.tables()) {
        if (!view->is_view || schema.is_servers_own(*view)) continue;
        if (!are_defined_alike(*view, other.table(view->keyspace, view->name)))
            bases.emplace(view->keyspace, view->base);
    }
}

}  // namespace

std::string object_key(const cql::Table& table) {
    return fmt::format("table {}.{} {}", table.keyspace, table.name, to_string(table.id));
}

std::string object_key(const cql::Function& function) {
    return fmt::format("function {}.{}", function.keyspace, function.signature.substr(0, function.signature.find('(')));
}

std::string object_key(cql::SchemaStatement::Object kind, std::string_view keyspace, std::string_view name) {
    using Object = cql::SchemaStatement::Object;
    if (kind == Object::type) return fmt::format("type {}.{}", keyspace, name);
    if (kind == Object::function || kind == Object::aggregate)
        return object_key(cql::Function{std::string(keyspace), cql::quote_identifier(name), {}});
    return fmt::format("keyspace {}", keyspace);
}

std::optional<std::string> find_object(const cql::Schema& schema, cql::SchemaStatement::Object kind,
                                       std::string_view keyspace, std::string_view name) {
    using Object = cql::SchemaStatement::Object;
    if (kind == Object::table) {
        const auto* table = schema.table(keyspace, name);
        return table != nullptr ? std::optional(object_key(*table)) : std::nullopt;
    }
    auto key = object_key(kind, keyspace, name);
    const bool exists =
        (kind == Object::keyspace && schema.has_keyspace(keyspace)) ||
        (kind == Object::type && schema.udt(keyspace, name) != nullptr) ||
        std::ranges::any_of(schema.functions(), [&key](const auto& one) { return object_key(one) == key; });
    return exists ? std::optional(std::move(key)) : std::nullopt;
}

std::set<std::string> object_keys(const cql::Schema& schema) {
    using Object = cql::SchemaStatement::Object;
    std::set<std::string> keys;
    for (const auto& [keyspace, replication] : schema.keyspaces()) {
        keys.insert(object_key(Object::keyspace, keyspace));
        for (const auto& type : schema.udts(keyspace)) keys.insert(object_key(Object::type, keyspace, type->name));
    }
    for (const auto* table : schema.tables()) {
        if (routing::is_application_table(schema, *table)) keys.insert(object_key(*table));
    }
    for (const auto& function : schema.functions()) keys.insert(object_key(function));
    return keys;
}

std::set<std::string> alike_objects(const cql::Schema& source, const cql::Schema& target) {
    std::set<TableName> with_unlike_views;
    add_bases_of_unlike_views(source, target, with_unlike_views);
    add_bases_of_unlike_views(target, source, with_unlike_views);
    std::set<std::string> keys;
    for (const auto* table : target.tables()) {
        if (routing::is_application_table(target, *table) &&
            !with_unlike_views.contains({table->keyspace, table->name}) &&
            are_defined_alike(*table, source.table(table->keyspace, table->name)))
            keys.insert(object_key(*table));
    }
    for (const auto& [keyspace, replication] : target.keyspaces()) {
        for (const auto& type : target.udts(keyspace)) {
            const auto twin = source.udt(keyspace, type->name);
            if (twin && cql::same_type(*twin, *type))
                keys.insert(object_key(cql::SchemaStatement::Object::type, keyspace, type->name));
        }
    }
    for (const auto& function : target.functions()) keys.insert(object_key(function));
    for (const auto& function : target.functions()) {
        if (!std::ranges::contains(source.functions(), function)) keys.erase(object_key(function));
    }
    return keys;
}

bool is_own_object(const ServiceRecord& service, const std::string& key) {
    const auto found = service.target_objects.find(key);
    return found != service.target_objects.end() && found->second == ServiceRecord::Claim::own;
}

}  // namespace penumbra::control
