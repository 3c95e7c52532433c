#include "sim/cluster/auth/roles.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <crypt.h>
#include <fmt/format.h>

#include "sim/store/errors.h"

namespace penumbra::sim::auth {

namespace {

constexpr std::string_view kHashPrefix = "$2a$";
constexpr std::size_t kSaltEnd = 29;

/// A round has thousands of logins and few passwords, so each hash is computed once.
std::string with_digest(std::string_view salt, std::string_view password) {
    static std::map<std::pair<std::string, std::string>, std::string> hashes;
    const auto [place, is_new] = hashes.try_emplace({std::string(salt), std::string(password)});
    if (is_new) {
        const auto scratch = std::make_unique<crypt_data>();
        const char* hash =
            crypt_rn(place->first.second.c_str(), place->first.first.c_str(), scratch.get(), sizeof(crypt_data));
        place->second = hash != nullptr ? hash : "*";
    }
    return place->second;
}

}  // namespace

std::string hash_password(std::string_view password, Ids& ids) {
    return with_digest(fmt::format("{}04${:021x}.", kHashPrefix, ids.random()), password);
}

bool is_password_hash(std::string_view text) {
    return text.starts_with(kHashPrefix) && text.size() >= kSaltEnd;
}

Roles Roles::initial(Ids& ids) {
    Roles roles;
    roles.by_name["cassandra"] = {.can_login = true, .is_superuser = true, .hash = hash_password("cassandra", ids)};
    return roles;
}

const Role* Roles::find(std::string_view name) const {
    const auto found = by_name.find(name);
    return found == by_name.end() ? nullptr : &found->second;
}

Status Roles::log_in(std::string_view user, std::string_view password) const {
    // Penumbra's exit status depends on these two texts.
    constexpr auto kCode = cql::ErrorCode::bad_credentials;
    const auto* role = find(user);
    if (role == nullptr || password.empty() || role->hash != with_digest(role->hash.substr(0, kSaltEnd), password))
        return refuse(kCode, "Provided username {} and/or password are incorrect", user);
    if (!role->can_login) return refuse(kCode, "{} is not permitted to log in", user);
    return ok();
}

RoleNames Roles::inherited(std::string_view name) const {
    RoleNames all;
    for (std::vector<std::string_view> open{name}; !open.empty();) {
        const auto next = open.back();
        open.pop_back();
        const auto* role = find(next);
        if (role != nullptr && all.emplace(next).second)
            open.insert(open.end(), role->member_of.begin(), role->member_of.end());
    }
    return all;
}

bool Roles::is_superuser(std::string_view name) const {
    return std::ranges::any_of(inherited(name), [&](const auto& one) { return find(one)->is_superuser; });
}

bool Roles::has(std::string_view name, Permission permission, const Resource& resource) const {
    const auto chain = resource.chain();
    return std::ranges::any_of(inherited(name), [&](const auto& one) {
        const auto& role = *find(one);
        return role.is_superuser || std::ranges::any_of(chain, [&](const Resource& granted) {
                   const auto found = role.grants.find(granted);
                   return found != role.grants.end() && found->second.contains(permission);
               });
    });
}

bool Roles::exists(const Resource& resource, const Catalog& catalog) const {
    if (resource.kind == Resource::Kind::role) return by_name.contains(resource.name);
    if (resource.kind == Resource::Kind::table) return catalog.table(resource.keyspace, resource.name) != nullptr;
    return resource.keyspace.empty() || catalog.keyspace(resource.keyspace) != nullptr;
}

void Roles::drop(const std::string& name) {
    by_name.erase(name);
    for (auto& entry : by_name) {
        entry.second.member_of.erase(name);
        entry.second.grants.erase(Resource::role(name));
    }
}

void Roles::keep_only(const Catalog& catalog) {
    for (auto& entry : by_name)
        std::erase_if(entry.second.grants, [&](const auto& grant) { return !exists(grant.first, catalog); });
}

}  // namespace penumbra::sim::auth
