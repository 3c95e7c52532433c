#pragma once

#include <optional>
#include <set>
#include <vector>

#include "control/model/scope_check.h"

namespace penumbra::control {

/// Gives each row one owner where the patterns of two migrations meet, also in tables that do not exist yet:
/// - a rest leaves out the migrations before it, and all named tenants;
/// - any other migration of whole tables leaves out those that it `follows`. No command takes rows from a complete
///   migration, so it can be served from an old backup;
/// - all other migrations of named tenants leave out the tables of such a migration.
///
/// Returns Scope::except. Scopes with the same tables become one, so the result is as small as a migration of all their
/// tenants. `id` is empty for a migration that is not created yet.
std::vector<routing::Scope> left_out_by(const routing::Scope& scope, std::optional<routing::ScopeId> id,
                                        const Migrations& migrations, const std::set<routing::ScopeId>& follows = {});

/// Migration::follows for a scope that is created or edited now.
std::set<routing::ScopeId> followed_by(const routing::Scope& scope, const Migrations& migrations);

/// Sets Scope::except of every migration.
void resolve_overlaps(Migrations& migrations);

/// A rest that leaves out the rows of this migration, preferably one that has begun. Null if there is none.
const Migration* rest_after(const Migration& migration, const Migrations& migrations);

}  // namespace penumbra::control
