#include "cql/names/keyspace_map.h"

#include <algorithm>

#include <fmt/format.h>

#include "cql/schema/schema.h"

namespace penumbra::cql {

bool is_name_character(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

std::optional<std::string_view> Renaming::operator()(std::string_view name) const {
    const auto found = names_.find(name);
    if (found == names_.end()) return name;
    if (found->second.empty()) return std::nullopt;
    return found->second;
}

Result<KeyspaceMap> KeyspaceMap::parse(std::string_view text) {
    KeyspaceMap map;
    while (!text.empty()) {
        const auto pair = text.substr(0, text.find(','));
        text.remove_prefix(std::min(pair.size() + 1, text.size()));
        const std::string source(pair.substr(0, pair.find('=')));
        const std::string target(pair.substr(std::min(source.size() + 1, pair.size())));
        for (const auto& name : {source, target}) {
            if (name.empty() || !std::ranges::all_of(name, is_name_character)) {
                return fail(Errc::invalid_argument,
                            fmt::format("'{}' is not SOURCE=TARGET, with two keyspace names and no quotes", pair));
            }
            if (is_system_keyspace(name))
                return fail(Errc::invalid_argument, fmt::format("'{}' names a system keyspace", pair));
        }
        if (!map.pairs_.emplace(source, target).second || !map.to_source_.names_.emplace(target, source).second)
            return fail(Errc::invalid_argument, fmt::format("'{}' repeats a keyspace of an earlier pair", pair));
    }
    map.to_target_.names_.insert(map.pairs_.begin(), map.pairs_.end());
    for (const auto& [source, target] : map.pairs_) {
        map.to_target_.names_.try_emplace(target);
        map.to_source_.names_.try_emplace(source);
    }
    return map;
}

std::string KeyspaceMap::text() const {
    std::string text;
    for (const auto& [source, target] : pairs_) text += fmt::format("{}{}={}", text.empty() ? "" : ",", source, target);
    return text;
}

}  // namespace penumbra::cql
