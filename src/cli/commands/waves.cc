#include "cli/commands/waves.h"

#include <algorithm>
#include <set>
#include <unordered_map>

#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

bool matches(std::string_view pattern, std::string_view text) {
    // After a mismatch the last `*` takes one character more.
    std::size_t at = 0, in = 0, star = std::string_view::npos, taken = 0;
    while (in < text.size()) {
        if (at < pattern.size() && pattern[at] == '*') {
            star = at++;
            taken = in;
        } else if (at < pattern.size() && pattern[at] == text[in]) {
            ++at;
            ++in;
        } else if (star != std::string_view::npos) {
            at = star + 1;
            in = ++taken;
        } else {
            return false;
        }
    }
    return pattern.find_first_not_of('*', at) == std::string_view::npos;
}

Chosen choose(const json::array& migrations, const std::vector<std::string>& wanted) {
    if (wanted.empty()) return {migrations, {}};
    // Thousands of tenants come from a file: each is looked up, not searched for.
    std::unordered_map<std::string, std::vector<std::size_t>> by_name;
    for (std::size_t i = 0; i < migrations.size(); ++i) {
        by_name[text(migrations[i], "name")].push_back(i);
        for (const auto& tenant : list(migrations[i], "tenants")) by_name[text(tenant, "")].push_back(i);
    }
    Chosen chosen;
    std::set<std::size_t> taken;
    const auto take = [&](std::size_t i) {
        if (taken.insert(i).second) chosen.migrations.push_back(migrations[i]);
    };
    for (const auto& one : wanted) {
        std::vector<std::size_t> found;
        if (const auto exact = by_name.find(one); exact != by_name.end()) {
            found = exact->second;
        } else if (one.find('*') != std::string::npos) {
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
