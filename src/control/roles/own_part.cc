#include "control/roles/own_part.h"

#include <algorithm>
#include <map>
#include <ranges>

#include <fmt/format.h>

#include "control/roles/resources.h"
#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

/// A role without a password cannot show whose it is. Its members can.
void remove_own_groups(const RoleCatalog& source, const RoleCatalog& target, std::set<std::string>& foreign) {
    std::map<std::string, std::vector<std::string>> members;
    for (const auto& [name, role] : target.roles) {
        for (const auto& parent : role.member_of) members[parent].push_back(name);
    }
    const auto is_own_group = [&](const auto& group) {
        const auto& [name, its] = group;
        if (!foreign.contains(name) || !source.roles.contains(name)) return false;
        const auto& role = target.roles.at(name);
        return !role.can_login && role.hash.empty() &&
               std::ranges::includes(source.roles.at(name).grants, role.grants) &&
               std::ranges::none_of(its, [&](const std::string& member) { return foreign.contains(member); });
    };
    for (auto group = std::ranges::find_if(members, is_own_group); group != members.end();
         group = std::ranges::find_if(members, is_own_group))
        foreign.erase(group->first);
}

}  // namespace

void OwnPart::add_data(const TableRecords& records, const Schemas& schemas, bool has_hidden) {
    const auto& [source, target] = schemas;
    if (has_hidden) shared_by = "keyspaces that map-keyspace may hide";
    has_foreign_data = has_hidden;
    if (!target) return;
    std::set<std::string> with_own;
    std::set<std::string> with_foreign;
    for (const auto* table : target->tables()) {
        if (routing::belongs_to_server(*target, *table)) continue;
        const TableName name{table->keyspace, table->is_view ? table->base : table->name};
        const auto record = records.find(name);
        const bool is_own = record != records.end() ? record->second.origin == TableRecord::Origin::own
                                                    : table_on(routing::Side::source, schemas, name) != nullptr;
        (is_own ? with_own : with_foreign).insert(table->keyspace);
        if (is_own) {
            tables.emplace(table->keyspace, table->name);
        } else {
            shared_by = fmt::format("the table {}.{} of somebody else", name.first, name.second);
        }
    }
    for (const auto& keyspace : target->keyspaces() | std::views::keys) {
        if (routing::is_system_keyspace(keyspace)) continue;
        if (with_foreign.contains(keyspace)) {
            (with_own.contains(keyspace) ? mixed_keyspaces : foreign_keyspaces).insert(keyspace);
        } else if (with_own.contains(keyspace) || !source || source->has_keyspace(keyspace)) {
            keyspaces.insert(keyspace);
        } else {
            foreign_keyspaces.insert(keyspace);
            shared_by = fmt::format("the keyspace {} of somebody else", keyspace);
        }
    }
    std::erase_if(tables, [this](const TableName& name) { return !mixed_keyspaces.contains(name.first); });
    has_foreign_data = is_shared();
}

void OwnPart::add_roles(const RoleCatalog& source, const RoleCatalog& target, const std::string& own_user,
                        const std::function<bool(const std::string&)>& is_known) {
    for (const auto& [name, role] : target.roles) {
        if (name != own_user && !is_known(name) && (role.hash.empty() || role.hash != source.hash_of(name)))
            foreign_roles.insert(name);
    }
    remove_own_groups(source, target, foreign_roles);
    for (const auto& name : foreign_roles) {
        if (name != kDefaultSuperuser && !is_shared()) shared_by = fmt::format("the role {} of somebody else", name);
    }
    if (!is_shared()) return;
    closed_roles = foreign_roles;
    closed_roles.insert(own_user);
    const auto is_wide = [this](const RoleDefinition& role) {
        const auto leaves_our_part = [this](const auto& grant) {
            return !std::ranges::contains(confine(grant.first, grant.second), grant.second);
        };
        return role.is_superuser || std::ranges::any_of(role.grants, leaves_our_part) ||
               std::ranges::any_of(role.member_of, [this](const auto& one) { return closed_roles.contains(one); });
    };
    for (std::size_t before = 0; before != closed_roles.size();) {
        before = closed_roles.size();
        for (const auto& [name, role] : target.roles) {
            if (!closed_roles.contains(name) && is_wide(role)) closed_roles.insert(name);
        }
    }
}

std::vector<std::string> OwnPart::narrow(std::string_view permission, const std::string& resource) const {
    return is_shared() ? confine(permission, resource) : std::vector{resource};
}

std::vector<std::string> OwnPart::confine(std::string_view permission, const std::string& resource) const {
    if (const auto role = resource_name(resource, "<role "))
        return closed_roles.contains(std::string(*role)) ? std::vector<std::string>() : std::vector{resource};
    const auto keyspace = keyspace_of_resource(resource);
    if (!keyspace.empty()) {
        if (routing::is_system_keyspace(keyspace) || foreign_keyspaces.contains(keyspace)) return {};
        if (!mixed_keyspaces.contains(keyspace)) return {resource};
        if (const auto table = resource_name(resource, "<table ")) {
            const TableName name(keyspace, table->substr(keyspace.size() + 1));
            return tables.contains(name) ? std::vector{resource} : std::vector<std::string>();
        }
    }
    std::vector<std::string> parts;
    const auto add = [&](std::string part) {
        if (is_part_of(part, resource)) parts.push_back(std::move(part));
    };
    for (const auto& name : keyspace.empty() ? keyspaces : std::set<std::string>()) {
        add(fmt::format("<keyspace {}>", name));
        add(fmt::format("<all functions in {}>", name));
    }
    // A table has no such permission.
    if (permission == "CREATE") return parts;
    for (const auto& [in, name] : tables) add(fmt::format("<table {}.{}>", in, name));
    return parts;
}

}  // namespace penumbra::control
