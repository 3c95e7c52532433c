#include "control/model/object_owners.h"

#include <algorithm>
#include <memory>
#include <ranges>
#include <set>
#include <utility>

#include "control/model/target_objects.h"
#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

using ObjectKind = routing::Ownership::Kind;
using ObjectOwner = routing::Ownership::Owner;
using ObjectKey = routing::Ownership::Name;

/// The applications' keyspaces, types and functions. The schema may be null.
std::set<ObjectKey> objects_in(const cql::SchemaPtr& schema) {
    std::set<ObjectKey> objects;
    if (!schema) return objects;
    for (const auto& [keyspace, replication] : schema->keyspaces()) {
        objects.emplace(ObjectKind::keyspace, keyspace, "");
        for (const auto& type : schema->udts(keyspace)) objects.emplace(ObjectKind::type, keyspace, type->name);
    }
    for (const auto& one : schema->functions())
        objects.emplace(ObjectKind::function, one.keyspace, routing::bare_object_name(one.signature));
    std::erase_if(objects, [](const ObjectKey& key) { return cql::is_system_keyspace(std::get<1>(key)); });
    return objects;
}

/// Adds the keyspace and the user types of the table.
void add_dependencies(const cql::Table& table, std::set<ObjectKey>& objects) {
    objects.emplace(ObjectKind::keyspace, table.keyspace, "");
    std::vector<const cql::DataType*> types;
    types.reserve(table.columns.size());
    for (const auto& column : table.columns) types.push_back(column.type.get());
    while (!types.empty()) {
        const auto* type = types.back();
        types.pop_back();
        if (type->kind == cql::TypeKind::udt && !objects.emplace(ObjectKind::type, table.keyspace, type->name).second)
            continue;
        for (const auto& element : type->elements) types.push_back(element.get());
    }
}

/// A table has no record before the first migration, and a follower's records may be older than its schemas.
ObjectOwner owner_on_target(const TableName& name, const OwnerFacts& facts) {
    const auto record = facts.tables.find(name);
    const bool is_recorded = record != facts.tables.end();
    const auto* table = table_on(routing::Side::target, facts.schemas, name);
    if (table && is_own_object(facts.service, object_key(*table))) return ObjectOwner::penumbra;
    const bool is_there = table || !facts.schemas[1];
    if (is_recorded && record->second.origin != TableRecord::Origin::own && is_there) return ObjectOwner::others;
    if (table_on(routing::Side::source, facts.schemas, name)) return ObjectOwner::penumbra;
    if (!is_there) return ObjectOwner::nobody;
    const bool is_same = is_recorded && (!facts.schemas[1] || knows_target_table(record->second, name, facts.schemas));
    return is_same ? ObjectOwner::penumbra : ObjectOwner::others;
}

ObjectOwner owner_on_source(const TableName& name, const OwnerFacts& facts) {
    const auto names_it = [&](const Migration* one) { return one->scope.covers_table(name.first, name.second); };
    if (table_on(routing::Side::target, facts.schemas, name) || std::ranges::any_of(facts.migrations, names_it))
        return ObjectOwner::penumbra;
    return table_on(routing::Side::source, facts.schemas, name) ? ObjectOwner::others : ObjectOwner::nobody;
}

std::string stored_key_of(const ObjectKey& object) {
    using enum cql::SchemaStatement::Object;
    const auto kind = std::get<0>(object);
    const auto of = kind == ObjectKind::type ? type : kind == ObjectKind::function ? function : keyspace;
    return object_key(of, std::get<1>(object), std::get<2>(object));
}

/// The keyspaces and types of the target's tables that have this owner.
std::set<ObjectKey> dependencies_of(ObjectOwner owner, const OwnerFacts& facts) {
    std::set<ObjectKey> objects;
    for (const auto& name : user_tables({nullptr, facts.schemas[1]})) {
        if (owner_on_target(name, facts) == owner)
            add_dependencies(*table_on(routing::Side::target, facts.schemas, name), objects);
    }
    return objects;
}

/// The target's keyspaces, types and functions that came from the source or through the proxy.
std::set<ObjectKey> brought_to_target(const OwnerFacts& facts) {
    const auto& [source, target] = facts.schemas;
    const auto alike = source && target ? alike_objects(*source, *target) : std::set<std::string>();
    const auto with_own = dependencies_of(ObjectOwner::penumbra, facts);
    const auto with_others = dependencies_of(ObjectOwner::others, facts);
    const auto is_stored = [&](const ObjectKey& key) {
        return facts.service.target_objects.contains(stored_key_of(key));
    };
    auto objects = objects_in(target);
    // An older state has no keys, and its source may be gone. A keyspace without other people's tables counts whole
    // then.
    const bool is_first_sight = !source && std::ranges::none_of(objects, is_stored);
    std::erase_if(objects, [&](const ObjectKey& key) {
        const ObjectKey keyspace{ObjectKind::keyspace, std::get<1>(key), ""};
        if (is_stored(key) || alike.contains(stored_key_of(key))) return false;
        if (key == keyspace) return !with_own.contains(key) && !(source && source->has_keyspace(std::get<1>(key)));
        return !is_first_sight || !with_own.contains(keyspace) || with_others.contains(keyspace);
    });
    return objects;
}

/// Penumbra's keyspaces, types and functions among those of that cluster.
std::set<ObjectKey> own_objects_on(routing::Side side, const OwnerFacts& facts) {
    if (side == routing::Side::target) {
        auto objects = brought_to_target(facts);
        objects.merge(dependencies_of(ObjectOwner::penumbra, facts));
        return objects;
    }
    const auto on_target = objects_in(facts.schemas[1]);
    auto objects = objects_in(facts.schemas[0]);
    std::erase_if(objects, [&](const ObjectKey& key) {
        const auto reaches = [&](const Migration* one) { return one->scope.reaches_keyspace(std::get<1>(key)); };
        return !on_target.contains(key) && std::ranges::none_of(facts.migrations, reaches);
    });
    return objects;
}

/// Gives the parts of each table its owner, and marks what other people's tables depend on.
void add_parts_of_tables(const cql::Schema& schema, routing::Ownership& ownership) {
    std::set<ObjectKey> shared;
    for (const auto* table : schema.tables()) {
        if (cql::is_system_keyspace(table->keyspace)) continue;
        const auto* logged = schema.base_of_cdc_log(*table);
        const auto& base = table->is_view ? table->base : (logged ? logged : table)->name;
        const auto owner = ownership.of(ObjectKind::table, table->keyspace, base);
        // A table without an owner is one that the server keeps for itself.
        ownership.add({ObjectKind::table, table->keyspace, table->name},
                      owner == ObjectOwner::nobody ? ObjectOwner::others : owner);
        for (const auto& index : table->indexes) ownership.add({ObjectKind::index, table->keyspace, index.name}, owner);
        if (owner == ObjectOwner::others) add_dependencies(*table, shared);
    }
    for (const auto& key : shared) ownership.add(key, ObjectOwner::shared);
}

}  // namespace

std::vector<std::string> keys_to_keep(OwnerFacts facts) {
    if (facts.is_source_retired) facts.schemas[0] = nullptr;
    return brought_to_target(facts) | std::views::transform(stored_key_of) | std::ranges::to<std::vector>();
}

routing::OwnershipPtr ownership_on(routing::Side side, OwnerFacts facts) {
    if (facts.is_source_retired) facts.schemas[0] = nullptr;
    const bool is_target = side == routing::Side::target;
    auto ownership = std::make_shared<routing::Ownership>(side);
    const auto add = [&](const ObjectKey& key, ObjectOwner owner) {
        if (owner == ObjectOwner::nobody) return;
        ownership->add(key, owner);
        if (owner != ObjectOwner::others) return;
        const auto& keyspace = std::get<1>(key);
        const bool is_ours = ownership->of(ObjectKind::keyspace, keyspace) != ObjectOwner::nobody;
        ownership->add({ObjectKind::keyspace, keyspace, ""}, is_ours ? ObjectOwner::shared : ObjectOwner::others);
    };
    for (const auto& key : objects_in(facts.schemas[is_target ? 0 : 1])) add(key, ObjectOwner::penumbra);
    const auto own = own_objects_on(side, facts);
    for (const auto& key : objects_in(facts.schemas[is_target ? 1 : 0]))
        add(key, own.contains(key) ? ObjectOwner::penumbra : ObjectOwner::others);
    for (const auto& name : known_tables(facts.tables, facts.schemas))
        add({ObjectKind::table, name.first, name.second}, (is_target ? owner_on_target : owner_on_source)(name, facts));
    for (const auto& schema : facts.schemas) {
        if (schema) add_parts_of_tables(*schema, *ownership);
    }
    return ownership;
}

}  // namespace penumbra::control
