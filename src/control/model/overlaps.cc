#include "control/model/overlaps.h"

#include <algorithm>

#include "base/inject.h"

namespace penumbra::control {

namespace {

bool takes_whole_tables(const routing::Scope& scope) {
    return scope.all_tenants() && !scope.is_rest;
}

}  // namespace

std::vector<routing::Scope> left_out_by(const routing::Scope& own, std::optional<routing::ScopeId> id,
                                        const Migrations& migrations, const std::set<routing::ScopeId>& follows) {
    std::vector<routing::Scope> except;
    if (!own.is_rest && INJECT("control.two_owners")) return except;
    const auto goes_first = [&](routing::ScopeId other_id, const Migration& other) {
        if (own.is_rest) return !id || other_id < *id || !other.scope.all_tenants();
        if (own.all_tenants()) return follows.contains(other_id);
        return takes_whole_tables(other.scope) && !(id && other.follows.contains(*id));
    };
    for (const auto& [other_id, migration] : migrations) {
        const auto& scope = migration.scope;
        if (!goes_first(other_id, migration) || !own.overlaps(scope)) continue;
        const auto alike = std::ranges::find_if(except, [&](const routing::Scope& one) {
            return one.all_tenants() == scope.all_tenants() && one.splits_partitions == scope.splits_partitions &&
                   one.allow == scope.allow && one.deny == scope.deny;
        });
        if (alike == except.end()) {
            except.push_back({scope.tenants, scope.allow, scope.deny, scope.splits_partitions});
        } else {
            alike->tenants.insert(alike->tenants.end(), scope.tenants.begin(), scope.tenants.end());
        }
    }
    return except;
}

std::set<routing::ScopeId> followed_by(const routing::Scope& scope, const Migrations& migrations) {
    std::set<routing::ScopeId> complete;
    if (!takes_whole_tables(scope)) return complete;
    for (const auto& [id, other] : migrations) {
        if (other.phase == routing::Phase::target_only && !other.scope.all_tenants() && scope.overlaps(other.scope))
            complete.insert(id);
    }
    return complete;
}

void resolve_overlaps(Migrations& migrations) {
    Migrations whole;
    for (const auto& one : migrations) {
        if (takes_whole_tables(one.second.scope)) whole.insert(one);
    }
    for (auto& [id, migration] : migrations) {
        auto& scope = migration.scope;
        scope.except = left_out_by(scope, id, scope.all_tenants() ? migrations : whole, migration.follows);
    }
}

const Migration* rest_after(const Migration& migration, const Migrations& migrations) {
    const Migration* found = nullptr;
    for (auto later = migrations.upper_bound(migration.id); later != migrations.end(); ++later) {
        const auto& other = later->second;
        if (!other.scope.is_rest || !other.scope.overlaps(migration.scope)) continue;
        if (!found || other.phase != routing::Phase::source_only) found = &other;
    }
    return found;
}

}  // namespace penumbra::control
