#include "cli/commands/waves.h"

#include <algorithm>
#include <set>
#include <unordered_map>

#include <fnmatch.h>

#include "cli/args/command_line.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

bool matches(std::string_view pattern, std::string_view text) {
    return ::fnmatch(std::string(pattern).c_str(), std::string(text).c_str(), 0) == 0;
}

Chosen choose(const json::array& migrations, const std::vector<std::string>& wanted) {
    if (wanted.empty()) return {migrations, {}};
    // Thousands of tenants come from a file: each is looked up, not searched for.
    std::unordered_map<std::string, std::vector<std::size_t>> by_name;
    for (std::size_t i = 0; i < migrations.size(); ++i) {
        for (const auto& tenant : list(migrations[i], "tenants")) by_name[text(tenant, "")].push_back(i);
    }
    // A migration's name wins over a tenant of that name.
    for (std::size_t i = 0; i < migrations.size(); ++i) by_name[text(migrations[i], "name")] = {i};
    Chosen chosen;
    std::set<std::size_t> taken;
    const auto take = [&](std::size_t i) {
        if (taken.insert(i).second) chosen.migrations.push_back(migrations[i]);
    };
    for (const auto& one : wanted) {
        std::vector<std::size_t> found;
        if (const auto exact = by_name.find(one); exact != by_name.end()) {
            found = exact->second;
        } else if (is_pattern(one)) {
            for (std::size_t i = 0; i < migrations.size(); ++i) {
                const auto& tenants = list(migrations[i], "tenants");
                if (matches(one, text(migrations[i], "name")) ||
                    std::ranges::any_of(tenants, [&](const auto& tenant) { return matches(one, text(tenant, "")); }))
                    found.push_back(i);
            }
        }
        if (found.empty()) chosen.unknown.push_back(one);
        std::ranges::for_each(found, take);
    }
    return chosen;
}

}  // namespace penumbra::cli
