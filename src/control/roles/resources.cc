#include "control/roles/resources.h"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cql/language/lexer.h"
#include "cql/language/rewrite.h"
#include "schema/role_change.h"

namespace penumbra::control {

std::optional<std::string_view> resource_name(std::string_view resource, std::string_view prefix) {
    if (!resource.starts_with(prefix) || !resource.ends_with('>')) return std::nullopt;
    return resource.substr(prefix.size(), resource.size() - prefix.size() - 1);
}

std::string keyspace_of_resource(std::string_view resource) {
    for (const std::string_view prefix :
         {"<keyspace ", "<all tables in ", "<all functions in ", "<table ", "<function "}) {
        if (resource.starts_with(prefix))
            return std::string(resource.substr(prefix.size(), resource.find_first_of(".>") - prefix.size()));
    }
    return {};
}

std::string role_resource(std::string_view role) {
    return fmt::format("<role {}>", role);
}

bool is_part_of(std::string_view resource, std::string_view wider) {
    if (resource == wider) return true;
    if (resource.starts_with("<role ")) return wider == "<all roles>";
    const auto keyspace = keyspace_of_resource(resource);
    if (keyspace.empty()) return false;
    if (resource.starts_with("<function ") || resource.starts_with("<all functions in "))
        return wider == "<all functions>" || resource_name(wider, "<all functions in ") == keyspace;
    return wider == "<all keyspaces>" || resource_name(wider, "<keyspace ") == keyspace ||
           (resource.starts_with("<table ") && resource_name(wider, "<all tables in ") == keyspace);
}

std::string resource_cql(std::string_view resource) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kRoots{{{"<all keyspaces>", "ALL KEYSPACES"},
                                                                                   {"<all roles>", "ALL ROLES"},
                                                                                   {"<all functions>", "ALL FUNCTIONS"},
                                                                                   {"<all mbeans>", "ALL MBEANS"}}};
    for (const auto& [listed, cql] : kRoots) {
        if (resource == listed) return std::string(cql);
    }
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kNamed{
        {{"<keyspace ", "KEYSPACE "},
         {"<all tables in ", "ALL TABLES IN KEYSPACE "},
         {"<all functions in ", "ALL FUNCTIONS IN KEYSPACE "},
         {"<role ", "ROLE "}}};
    for (const auto& [prefix, keywords] : kNamed) {
        if (const auto name = resource_name(resource, prefix)) return std::string(keywords) + cql::identifier(*name);
    }
    if (const auto name = resource_name(resource, "<mbean ")) return "MBEAN " + cql::string_literal(*name);
    const auto table = resource_name(resource, "<table ");
    const auto name = table ? table : resource_name(resource, "<function ");
    const auto dot = name ? name->find('.') : std::string_view::npos;
    if (dot == std::string_view::npos) return {};
    const auto arguments = std::min(name->find('('), name->size());
    return fmt::format("{} {}.{}{}", table ? "TABLE" : "FUNCTION", cql::identifier(name->substr(0, dot)),
                       cql::identifier(name->substr(dot + 1, arguments - dot - 1)), name->substr(arguments));
}

std::string parse_resource(std::string_view text) {
    std::vector<std::string> words;
    cql::Lexer lexer(text);
    using enum cql::TokenKind;
    for (auto token = lexer.next(); token.kind != end && token.kind != open_paren; token = lexer.next()) {
        const bool is_name = token.kind == word || token.kind == quoted || token.kind == string;
        words.emplace_back(is_name ? cql::Decoder(text).decode(token) : token.range.in(text));
    }
    const auto size = words.size();
    if ((size == 3 || size == 4) && words[size - 2] == ".") {
        const bool is_function = size == 4 && words[0] == "function";
        return fmt::format("<{} {}.{}>", is_function ? "function" : "table", words[size - 3], words[size - 1]);
    }
    if (size == 5 && words[0] == "all") return fmt::format("<all {} in {}>", words[1], words[4]);
    if (size == 2 && (words[0] == "keyspace" || words[0] == "role" || (words[0] == "all" && words[1] != "mbeans")))
        return fmt::format("<{} {}>", words[0], words[1]);
    return {};
}

std::string grant_key(std::string_view permission, std::string_view resource, const cql::Schema* schema) {
    const auto keyspace = keyspace_of_resource(resource);
    if (schema && !keyspace.empty() && !schema->has_keyspace(keyspace)) return {};
    std::string id;
    if (const auto name = resource_name(resource, "<table "); name && schema) {
        const auto* table = schema->table(keyspace, name->substr(name->find('.') + 1));
        if (!table) return {};
        id = cql::to_string(table->id);
    }
    return schema::fingerprint_of(fmt::format("{} {} {}", permission, resource, id)).substr(0, 12);
}

}  // namespace penumbra::control
