#include "proxy/shard/restricted_roles.h"

#include <iomanip>
#include <sstream>

namespace penumbra::proxy {

// Each cluster with known rules has a line: its index, the denial, the number of roles, and their names.

std::string RestrictedRoles::encode() const {
    const std::lock_guard lock(mutex_);
    std::ostringstream out;
    for (std::size_t side = 0; side < rules_.size(); ++side) {
        const auto& rules = rules_[side];
        if (!rules) continue;
        out << side << ' ' << std::quoted(rules->denial) << ' ' << rules->roles.size();
        for (const auto& role : rules->roles) out << ' ' << std::quoted(role);
        out << '\n';
    }
    return out.str();
}

void RestrictedRoles::restore(const std::string& encoded) {
    const std::lock_guard lock(mutex_);
    std::istringstream in(encoded);
    for (std::size_t side = 0; in >> side && side < rules_.size();) {
        Rules rules;
        std::size_t count = 0;
        in >> std::quoted(rules.denial) >> count;
        for (std::string role; count > 0 && in >> std::quoted(role); --count) rules.roles.insert(role);
        if (in) rules_[side] = std::move(rules);
    }
}

}  // namespace penumbra::proxy
