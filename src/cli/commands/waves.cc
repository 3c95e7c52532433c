#include "cli/commands/waves.h"

#include <algorithm>
#include <limits>
#include <set>
#include <unordered_map>

#include "cli/render/standing.h"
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

double seconds_since_switch(const json::value& migration, std::int64_t now) {
    const auto at = seconds_of(text(migration, "last_switch/at"));
    return at ? static_cast<double>(now - *at) : std::numeric_limits<double>::infinity();
}

Waves plan_waves(const json::array& migrations, std::string_view until, std::size_t size, double soak_seconds,
                 std::int64_t now) {
    Waves plan;
    std::vector<std::string> begun, fresh;
    for (const auto& one : migrations) {
        const auto phase = text(one, "phase");
        const auto name = text(one, "name");
        if (place_of(phase) > place_of(until) || (phase == until && seconds_since_switch(one, now) >= soak_seconds)) {
            ++plan.there;
        } else {
            (phase == "source_only" ? fresh : begun).push_back(name);
        }
    }
    for (const auto* names : {&begun, &fresh}) {
        for (std::size_t i = 0; i < names->size(); i += size) {
            const auto end = std::min(i + size, names->size());
            plan.waves.emplace_back(names->begin() + static_cast<std::ptrdiff_t>(i),
                                    names->begin() + static_cast<std::ptrdiff_t>(end));
        }
    }
    return plan;
}

}  // namespace penumbra::cli
