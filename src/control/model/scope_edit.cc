#include "control/model/scope_edit.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "base/plural.h"

namespace penumbra::control {

Result<routing::Scope> ScopeEdit::after(routing::Scope scope) const {
    if (!tenants && add_tenants.empty() && remove_tenants.empty() && !allow && !deny)
        return fail(Errc::invalid_argument, "nothing to change: specify tenants or tables");
    const bool had_all = !tenants && scope.all_tenants();
    if (had_all && !add_tenants.empty()) {
        return fail(
            Errc::invalid_argument,
            "the migration already covers all tenants, so none can be added; set its whole list of tenants instead");
    }
    if (tenants) scope.tenants = *tenants;
    scope.tenants.insert(scope.tenants.end(), add_tenants.begin(), add_tenants.end());
    std::set<std::string> kept(scope.tenants.begin(), scope.tenants.end());
    for (const auto& tenant : remove_tenants) {
        if (kept.erase(tenant) == 0)
            return fail(Errc::invalid_argument, fmt::format("the migration has no tenant '{}'", tenant));
    }
    std::erase_if(scope.tenants, [&kept](const std::string& tenant) { return !kept.contains(tenant); });
    if (!remove_tenants.empty() && scope.tenants.empty()) {
        return fail(Errc::invalid_argument,
                    "no tenant would be left, and a migration without tenants moves all of them; delete it instead");
    }
    if (allow) scope.allow = *allow;
    if (deny) scope.deny = *deny;
    return scope;
}

std::string ScopeEdit::text() const {
    std::string out;
    const auto say = [&](const std::string& what) { out += (out.empty() ? "" : ", ") + what; };
    const auto counted = [](const std::vector<std::string>& some) { return plural(some.size(), "tenant"); };
    if (tenants) say(tenants->empty() ? "all tenants" : counted(*tenants));
    if (!add_tenants.empty()) say(counted(add_tenants) + " added");
    if (!remove_tenants.empty()) say(counted(remove_tenants) + " removed");
    if (allow || deny) say("tables changed");
    return out;
}

}  // namespace penumbra::control
