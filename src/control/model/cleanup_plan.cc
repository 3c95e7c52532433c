#include "control/model/cleanup_plan.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/inject.h"
#include "cql/types/value.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

namespace {

/// `replication` is a keyspace's map as CQL text. Every value but the class is a number of replicas or a list of racks.
bool has_one_replica(std::string_view replication) {
    const bool is_known = replication.find("SimpleStrategy") != std::string_view::npos ||
                          replication.find("NetworkTopologyStrategy") != std::string_view::npos;
    return is_known && std::ranges::count(replication, ':') == 2 && replication.find(": '1'") != std::string_view::npos;
}

bool routes_all_to(const Migration& migration, const routing::Router& router, const cql::Table& table) {
    const auto& routes = router.table(table.keyspace, table.name);
    if (migration.scope.all_tenants()) {
        const bool leaves_out_tenants = migration.scope.is_rest || !migration.follows.empty();
        return routes.others().scope == migration.id && (leaves_out_tenants || !routes.depends_on_tenant());
    }
    const auto* column = router.tenant_column().column_of(table);
    return std::ranges::all_of(migration.scope.tenants, [&](const std::string& tenant) {
        const auto value = cql::from_text(*column->type, tenant);
        if (!value) return true;  // it selects no row
        // A name that contains the separator selects no row.
        const auto key = router.tenant_column().of(table);
        return key.tenant_in(value.value()).size() < value.value().size() ||
               routes.of_tenant(value.value()).scope == migration.id;
    });
}

}  // namespace

Result<routing::Side> cluster_left_by(const Migration& migration) {
    if (routing::is_shadowed(migration.phase)) {
        return fail(Errc::conflict, fmt::format("'{}' is in {}, which uses both clusters; complete or cancel it first",
                                                migration.name, routing::to_string(migration.phase)));
    }
    if (!migration.last_switch) {
        return fail(Errc::conflict,
                    fmt::format("'{}' was never started, so it has written nothing to the target", migration.name));
    }
    return routing::other(routing::primary_of(migration.phase));
}

std::vector<CleanupPlan::Table> plan_cleanup(const Migration& migration, const routing::Router& router,
                                             const cql::Schema& left, const cql::Schema& authority, Counters counters) {
    std::vector<CleanupPlan::Table> tables;
    for (const auto* table : sync::tables_in_scope(left, migration.scope, router.tenant_column())) {
        tables.push_back({table->keyspace, table->name});
        auto& why = tables.back().why_kept;
        if (!authority.table(table->keyspace, table->name)) {
            why = "the other cluster lacks the table, so this is the only copy";
        } else if (const auto closed =
                       router.closures().refusal(table->keyspace, table->name, {migration.id, migration.phase});
                   !closed.empty()) {
            why = closed;
        } else if (!routes_all_to(migration, router, *table)) {
            why = "some of these rows do not belong to this migration";
        } else if (table->is_counter && counters == Counters::where_safe &&
                   (left.is_scylla() || !has_one_replica(left.keyspaces().at(table->keyspace)))) {
            why =
                "a deleted counter can have a wrong value if the tenant returns to this cluster; --delete-counters "
                "accepts that risk";
        }
    }
    return tables;
}

void judge_cleanup(CleanupPlan& plan, const Migration& migration, const routing::Router& router,
                   const cql::Schema& left) {
    if (migration.sync.has_only_copy && !INJECT("control.clean_only_copy")) {
        plan.obstacles.push_back(fmt::format(
            "the {} was not verified when the migration left the {}, which may have the only copy of some rows",
            routing::to_string(routing::other(plan.cluster)), routing::to_string(plan.cluster)));
    }
    for (const auto* view : left.tables()) {
        const auto is_base = [view](const CleanupPlan::Table& table) {
            return table.keyspace == view->keyspace && table.name == view->base && table.why_kept.empty();
        };
        if (!view->is_view || std::ranges::none_of(plan.tables, is_base)) continue;
        const auto key = router.tenant_column().of(*left.table(view->keyspace, view->base));
        const auto* column = key.column ? view->column(key.column->name) : nullptr;
        const auto& routes = router.table(view->keyspace, view->base);
        const bool has_other_tenants = !migration.scope.all_tenants() || routes.depends_on_tenant();
        const bool is_shared = has_other_tenants && !(column && column->kind == cql::ColumnKind::partition_key);
        plan.views.push_back({view->cql_name(), is_shared});
        // Nobody reads a cluster that all tenants of the table have left.
        const auto reads_it = [&plan](routing::Phase phase) {
            return phase != routing::only(routing::other(plan.cluster));
        };
        if (is_shared && std::ranges::any_of(routes.phases(), reads_it)) {
            plan.obstacles.push_back(fmt::format(
                "other tenants share the partitions of the view {}, and their reads may fail on its tombstones",
                view->cql_name()));
        }
    }
}

}  // namespace penumbra::control
