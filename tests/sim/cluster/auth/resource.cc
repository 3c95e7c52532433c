#include "sim/cluster/auth/resource.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

namespace penumbra::sim::auth {

namespace {

struct Spelling {
    std::string_view listed;
    std::string_view stored;
};

/// By Resource::Kind. `{0}` is the keyspace and `{1}` the name.
constexpr auto kSpellings = std::to_array<Spelling>({
    {"<all keyspaces>", "data"},
    {"<keyspace {0}>", "data/{0}"},
    {"<all tables in {0}>", "data/{0}/*"},
    {"<table {0}.{1}>", "data/{0}/{1}"},
    {"<all functions>", "functions"},
    {"<all functions in {0}>", "functions/{0}"},
    {"<all mbeans>", "mbean"},
    {"<all roles>", "roles"},
    {"<role {1}>", "roles/{1}"},
});

}  // namespace

std::string name_of(Permission permission) {
    std::string name(kPermissionWords.at(static_cast<std::size_t>(permission)));
    std::ranges::transform(name, name.begin(), [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
    return name;
}

Resource Resource::table(std::string_view keyspace, std::string_view name) {
    return {Kind::table, std::string(keyspace), std::string(name)};
}

Resource Resource::role(std::string_view name) {
    return {Kind::role, {}, std::string(name)};
}

std::vector<Resource> Resource::chain() const {
    std::vector<Resource> all{*this};
    if (kind == Kind::table) all.push_back({Kind::all_tables, keyspace});
    if (all.back().kind == Kind::all_tables) all.push_back({Kind::keyspace, keyspace});
    if (all.back().kind == Kind::keyspace) all.push_back({Kind::all_keyspaces});
    if (kind == Kind::keyspace_functions) all.push_back({Kind::all_functions});
    if (kind == Kind::role) all.push_back({Kind::all_roles});
    return all;
}

Permissions Resource::applicable(Release release) const {
    using enum Permission;
    if (kind == Kind::all_mbeans) return {select, modify, authorize, describe, execute};
    Permissions all{alter, drop, authorize};
    if (kind != Kind::table && kind != Kind::role) all.insert(create);
    if (kind == Kind::all_roles || kind == Kind::role) {
        all.insert(describe);
    } else if (kind == Kind::all_functions || kind == Kind::keyspace_functions) {
        all.insert(execute);
    } else {
        all.insert({select, modify});
        if (release != Release::v4_1) all.insert({unmask, select_masked});
    }
    return all;
}

std::string Resource::listed() const {
    return fmt::format(fmt::runtime(kSpellings.at(static_cast<std::size_t>(kind)).listed), keyspace, name);
}

std::string Resource::stored() const {
    return fmt::format(fmt::runtime(kSpellings.at(static_cast<std::size_t>(kind)).stored), keyspace, name);
}

}  // namespace penumbra::sim::auth
