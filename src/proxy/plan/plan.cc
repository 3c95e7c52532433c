#include "proxy/plan/plan.h"

#include <algorithm>
#include <cstring>

#include <boost/smart_ptr/make_local_shared.hpp>

#include "cql/language/rewrite.h"
#include "cql/types/token.h"
#include "cql/types/value.h"
#include "proxy/plan/cell_removal.h"
#include "proxy/plan/closed_rows.h"
#include "proxy/plan/collection_effect.h"
#include "proxy/plan/key_only_insert.h"
#include "proxy/plan/mergeable.h"
#include "proxy/plan/read_back_plan.h"
#include "proxy/plan/schema_select.h"
#include "proxy/plan/server_rules.h"
#include "proxy/plan/server_times.h"
#include "proxy/plan/shape_hash.h"
#include "proxy/plan/system_statement.h"
#include "proxy/topology/virtual_tables.h"

namespace penumbra::proxy {

namespace {

using cql::Statement;
using cql::StatementKind;

/// The worst that the statement does to one of its columns decides how it is mirrored.
Mirroring mirroring_of(const Statement& statement, const cql::Table* table) {
    auto worst = Mirroring::exact;
    const auto at_least = [&](Mirroring mirroring) { worst = std::max(worst, mirroring); };
    if (statement.condition != cql::Condition::none) at_least(Mirroring::resync);
    if (Volatiles::worth_of(statement, table) != Volatiles::Worth::none) at_least(Mirroring::resync);
    if (table == nullptr) return worst;
    if (table->is_counter) at_least(Mirroring::once);
    for (const auto& assignment : statement.assignments) {
        const auto* column = table->column(assignment.column);
        // A column that was added a moment ago may be a list, which must not be written twice.
        if (column == nullptr) at_least(Mirroring::resync);
        if (!is_unfrozen_list(column)) continue;
        const bool by_state = assignment.kind != cql::AssignmentKind::set &&
                              assignment.kind != cql::AssignmentKind::add &&
                              assignment.kind != cql::AssignmentKind::prepend;
        at_least(by_state ? Mirroring::resync : Mirroring::once);
    }
    for (const auto& deletion : statement.deletions) {
        const auto* column = table->column(deletion.column);
        if (deletion.kind == cql::Deletion::Kind::element && (column == nullptr || is_unfrozen_list(column)))
            at_least(Mirroring::resync);
    }
    if (statement.json &&
        std::ranges::any_of(table->columns, [](const auto& column) { return is_unfrozen_list(&column); }))
        at_least(Mirroring::once);
    return worst;
}

ElementChange element_change_of(const Statement& statement, const cql::Table& table) {
    const auto is_changed = [&](const cql::ColumnDef& column) {
        if (!column.type->is_multi_cell()) return false;
        if (statement.json) return true;
        if (statement.kind == StatementKind::delete_)
            return statement.deletions.empty() ||
                   std::ranges::count(statement.deletions, std::string_view(column.name), &cql::Deletion::column) > 0;
        return std::ranges::any_of(statement.assignments, [&](const cql::Assignment& one) {
            const bool adds = one.kind == cql::AssignmentKind::add || one.kind == cql::AssignmentKind::prepend;
            return one.column == column.name && (!adds || column.type->kind == cql::TypeKind::map);
        });
    };
    if (std::ranges::none_of(table.columns, is_changed)) return ElementChange::none;
    const auto is_cell = [](const auto& one) {
        return one.kind == cql::ColumnKind::regular && !one.type->is_multi_cell();
    };
    const auto is_list = [](const auto& one) { return is_unfrozen_list(&one); };
    const bool shows_unit = std::ranges::any_of(table.columns, is_cell) && std::ranges::none_of(table.columns, is_list);
    return shows_unit ? ElementChange::beside_cells : ElementChange::alone;
}

void add_columns(const Statement& statement, const cql::Table* table, Plan& plan) {
    const bool deletes_rows = statement.kind == StatementKind::delete_ && statement.deletions.empty();
    if (!table || !statement.complete || statement.json || deletes_rows) plan.removed_columns = sync::kAllColumns;
    for (const auto& deletion : statement.deletions) plan.removed_columns |= sync::column_bit(deletion.column);
    for (const auto& one : statement.assignments) {
        using enum cql::AssignmentKind;
        const auto* column = table ? table->column(one.column) : nullptr;
        const bool has_value = one.value.is_constant() ? !one.value.is(cql::TermKind::null) : one.value.is_marker();
        const bool sets_cell = one.kind == set && has_value && column && !column->type->is_multi_cell();
        const bool only_adds = sets_cell || one.kind == add || one.kind == prepend;
        (only_adds ? plan.written_columns : plan.removed_columns) |= sync::column_bit(one.column);
    }
    plan.written_columns |= plan.removed_columns;
}

void add_ttl_observations(const Statement& statement, const cql::Table& table, const PlanPart& part, Plan& plan) {
    using Kind = sync::Observation::Kind;
    const bool is_of_marker = part.key_only && part.ttl;
    if (!is_of_marker && !writes_collection_with_ttl(statement, table)) return;
    plan.observations_of_ttl.push_back(
        {part.ttl, {is_of_marker ? Kind::marker_ttl : Kind::collection_ttl, table.keyspace, table.name}});
}

void add_observations(const Statement& statement, const ValueFinder& finder, const cql::Table& table, Plan& plan) {
    using Kind = sync::Observation::Kind;
    const auto* tenant =
        plan.is_select ? table.column(plan.router->tenant_column_of(table.keyspace, table.name)) : nullptr;
    if (!tenant) return;
    if (merge_obstacle(statement, table, *plan.router->schema(), tenant->name).empty() ||
        finder.column(statement, *tenant))
        return;
    plan.observations.push_back(
        {Kind::unmergeable_read, table.keyspace, table.is_view ? table.base : table.name, cql::shape(statement.text)});
}

void add_scope(routing::ScopeId scope, Scopes& scopes) {
    if (std::ranges::find(scopes, scope) == scopes.end()) scopes.push_back(scope);
}

void add_route(const routing::Route& route, Phases& phases, Scopes& scopes) {
    if (std::ranges::find(phases, route.phase) == phases.end()) phases.push_back(route.phase);
    add_scope(route.scope, scopes);
}

void remove_repeats(Scopes& scopes) {
    std::sort(scopes.begin(), scopes.end());
    scopes.erase(std::unique(scopes.begin(), scopes.end()), scopes.end());
}

void add_all_routes(const routing::TableRoutes& routes, Phases& phases, Scopes& scopes) {
    for (const auto phase : routes.phases()) phases.push_back(phase);
    const bool may_repeat = !scopes.empty();
    routes.for_each([&scopes](const routing::Route& route) { scopes.push_back(route.scope); });
    if (may_repeat) remove_repeats(scopes);
}

void add_part(const Statement& statement, const ValueFinder& finder, std::string_view session_keyspace, Plan& plan) {
    PlanPart part;
    part.keyspace = statement.table.qualified() ? statement.table.keyspace : session_keyspace;
    part.table = statement.table.name;
    plan.has_json_condition |= statement.json && statement.condition != cql::Condition::none;
    if (part.keyspace.empty() || part.table.empty()) return;  // the server will say what is missing
    part.shape = shape_hash(statement, part.keyspace);
    part.routes = &plan.router->table(part.keyspace, part.table);
    part.table_key = sync::table_key(part.keyspace, part.table);
    if (plan.is_select && !plan.router->closures().empty()) note_restricted_columns(statement, part);
    const auto* table = plan.table_of(part);
    if (const auto* base = table && plan.is_select ? plan.router->schema()->base_of_cdc_log(*table) : nullptr) {
        // A log is read where its stream ids come from, whatever the patterns of a migration say of its name.
        part.routes = &plan.router->table("system_distributed", {});
        plan.cdc_base = base->name;
    }
    plan.mirroring = std::max(plan.mirroring, mirroring_of(statement, table));
    if (plan.kind == Plan::Kind::write) {
        add_columns(statement, table, plan);
        const auto times = server_times_of(statement, table);
        if (times.in_text) plan.mirroring = Mirroring::resync;
        plan.is_volatile |= times.in_text || Volatiles::worth_of(statement, table) != Volatiles::Worth::none;
        // What servers call a marker there differs by version.
        for (const auto& json : times.json) plan.json.push_back({finder.marker(*json.marker, {}), json.row_of});
    }
    part.is_unknown = table != nullptr ? plan.router->is_unknown_on_primary(part.keyspace, part.table)
                                       : !routing::is_system_keyspace(part.keyspace);
    plan.unknown_table |= part.is_unknown;
    if (table != nullptr) {
        plan.is_counter |= table->is_counter;
        plan.writes_unreadable_table |= plan.kind != Plan::Kind::read && !table->unreadable.empty();
        if (part.routes->depends_on_tenant()) {
            part.tenant = finder.column(statement, *part.routes->tenant_column());
            if (!part.tenant) part.tenant_list = finder.in_list(statement, *part.routes->tenant_column());
        }
        // A key in JSON costs a scan of the document. Only a table that moves requires it.
        const auto& phases = part.routes->phases();
        if (!statement.json || std::ranges::any_of(phases, routing::is_shadowed))
            part.key = finder.columns(statement, table->partition_key());
        if (!part.key.empty()) part.clustering = finder.columns(statement, table->clustering());
        if (part.key.empty() && !statement.json) part.key_lists = finder.lists(statement, table->partition_key());
        if (!table->is_counter) part.default_ttl = table->default_ttl;
        if (statement.with.ttl) {
            part.ttl = finder.term(statement.with.ttl, *cql::scalar(cql::TypeKind::int_), "[ttl]");
            if (!part.ttl) plan.removed_columns = plan.written_columns;  // It may end at any time.
        }
        plan.may_expire |= plan.kind == Plan::Kind::write && statement.kind != cql::StatementKind::delete_ &&
                           (statement.with.ttl || table->default_ttl > 0);
        plan.orders_lists |=
            statement.with.timestamp || std::ranges::any_of(statement.assignments, [&](const auto& one) {
                return one.kind != cql::AssignmentKind::set && is_unfrozen_list(table->column(one.column));
            });
        if (plan.is_conditional && std::ranges::any_of(phases, routing::waits_for_shadow))
            plan.read_back = plan.parts.empty() ? read_back_of(statement, *table, part, finder) : nullptr;
        part.key_only = key_only_insert(statement, *table, part);
        plan.inserts_key_only |= part.key_only != nullptr;
        add_ttl_observations(statement, *table, part, plan);
        part.element_change = element_change_of(statement, *table);
        if (plan.is_conditional) part.collection_effect = collection_effect(statement, *table, part, finder);
        part.is_delete = statement.kind == cql::StatementKind::delete_;
        part.deletes_rows = part.is_delete && statement.deletions.empty();
        plan.deletes_rows |= part.deletes_rows;
        plan.deletes_range |= part.deletes_rows && part.clustering.size() < table->clustering().size();
        part.json_statics = json_statics_of(statement, *table, finder);
        plan.has_json_statics |= part.json_statics != nullptr;
        part.cell_removal = cell_removal_of(statement, *table, part, finder);
        if (part.cell_removal) {
            plan.removes_cells = true;
            (part.cell_removal->is_possible() ? plan.observations : plan.observations_of_null)
                .push_back({sync::Observation::Kind::cell_removal, table->keyspace, table->name});
        }
        add_observations(statement, finder, *table, plan);
    }
    plan.parts.push_back(std::move(part));
}

void add_timestamp(const Statement& statement, const ValueFinder& finder, Plan& plan) {
    if (!statement.with.timestamp) return;
    if (auto source = finder.term(statement.with.timestamp, *cql::scalar(cql::TypeKind::bigint), "[timestamp]"))
        plan.timestamps.push_back(std::move(*source));
}

bool is_virtual(const Statement& statement, std::string_view session_keyspace) {
    const auto keyspace = statement.table.qualified() ? statement.table.keyspace : session_keyspace;
    return VirtualTables::is_virtual(keyspace, statement.table.name);
}

/// ScyllaDB 6.0 moved these tables to the keyspace `system`.
bool has_roles(const PlanPart& part) {
    return part.keyspace.starts_with("system_auth") || (part.keyspace == "system" && part.table.starts_with("role"));
}

/// What a node must find unchanged when it starts: servers that check no permissions would let anybody break it.
bool is_protected(std::string_view keyspace, std::string_view table) {
    return keyspace == "system_schema" || VirtualTables::is_virtual(keyspace, table);
}

Plan::Kind kind_of(const Statement& statement, std::string_view session_keyspace) {
    switch (statement.kind) {
        case StatementKind::select:
            return is_virtual(statement, session_keyspace) ? Plan::Kind::virtual_table : Plan::Kind::read;
        case StatementKind::insert:
        case StatementKind::update:
        case StatementKind::delete_:
        case StatementKind::batch:
            return Plan::Kind::write;
        case StatementKind::truncate:
            return Plan::Kind::truncate;
        case StatementKind::use:
            // Without a name it cannot change a connection of ours, and the server has its own words for it.
            return statement.keyspace.empty() ? Plan::Kind::read : Plan::Kind::use;
        case StatementKind::schema_change:
            return Plan::Kind::schema_change;
        case StatementKind::access_control:
            return Plan::Kind::role_change;
        case StatementKind::service_level:
        case StatementKind::prune:
            return Plan::Kind::primary_only;
        case StatementKind::list:
        case StatementKind::describe:
            return Plan::Kind::read;
        case StatementKind::unknown:
            return statement.access() == cql::Access::read ? Plan::Kind::read : Plan::Kind::write;
    }
    return Plan::Kind::write;
}

}  // namespace

bool is_unfrozen_list(const cql::ColumnDef* column) {
    return column != nullptr && column->type->kind == cql::TypeKind::list && column->type->is_multi_cell();
}

std::string_view protected_keyspace(const Statement& statement, std::string_view keyspace) {
    for (const auto& part : statement.parts()) {
        const auto of = part.table.qualified() ? part.table.keyspace : keyspace;
        if (is_protected(of, part.table.name)) return of;
    }
    return keyspace;
}

PlanPtr make_plan(const cql::Statement& statement, std::string_view keyspace, routing::RouterPtr router) {
    auto plan = boost::make_local_shared<Plan>();
    plan->router = std::move(router);
    plan->kind = kind_of(statement, keyspace);
    plan->needs_keyspace = !cql::fully_qualified(statement);
    plan->is_conditional = statement.conditional();
    plan->orders_lists = static_cast<bool>(statement.with.timestamp);
    plan->is_select = statement.kind == StatementKind::select;
    plan->not_understood = !statement.complete || statement.kind == StatementKind::unknown;
    plan->repeated_names = RepeatedNames::of(statement);
    const ValueFinder finder(statement, plan->repeated_names.get());
    plan->system_shape = system_shape_of(statement, keyspace);
    if (statement.kind == StatementKind::describe) {
        plan->described_on = describing_side(statement, keyspace, *plan->router);
    } else if (plan->kind == Plan::Kind::read || plan->kind == Plan::Kind::write ||
               plan->kind == Plan::Kind::truncate) {
        for (const auto& part : statement.parts()) {
            if (part.table) add_part(part, finder, keyspace, *plan);
        }
        plan_transaction(statement, keyspace, *plan);
        const bool system = !plan->parts.empty() && std::ranges::all_of(plan->parts, [](const auto& part) {
            return routing::is_system_keyspace(part.keyspace);
        });
        const bool kept =
            std::ranges::any_of(plan->parts, [](const auto& part) { return is_protected(part.keyspace, part.table); });
        if (plan->kind != Plan::Kind::read && (system || kept))
            plan->kind = kept ? Plan::Kind::protected_table : Plan::Kind::primary_only;
    }
    if (plan->kind == Plan::Kind::read) {
        plan->mirroring = Mirroring::exact;
        const auto* table = plan->parts.empty() ? nullptr : &plan->parts.front();
        plan->reads_traces = table && table->keyspace == "system_traces";
        plan->tells_names = statement.kind == StatementKind::describe ||
                            (table && table->keyspace == "system_schema" && table->table == "keyspaces");
        plan->reads_borrowed_schema = plan->router->borrowed_schema() && plan->is_select && table &&
                                      table->keyspace == "system_schema" && is_plain_schema_select(statement);
        if (plan->is_select && table) plan->estimated = estimated_table_of(statement, *table, finder);
    }
    plan->names_role_table = std::ranges::any_of(plan->parts, has_roles);
    plan->login_limit = login_limit_of(statement, keyspace, plan->router->ownership().get());
    plan->lists_objects = statement.kind == StatementKind::describe || listed_object_of(statement, keyspace);
    plan->needs_screening = plan->reads_borrowed_schema || plan->is_transaction || plan->has_json_statics ||
                            plan->writes_unreadable_table || plan->estimated || plan->login_limit ||
                            plan->lists_objects || may_be_closed(*plan) ||
                            (plan->is_counter && plan->kind == Plan::Kind::write);  // see CatchUpMode
    if (plan->kind == Plan::Kind::write) {
        if (statement.kind == StatementKind::batch) add_timestamp(statement, finder, *plan);
        for (const auto& part : statement.parts()) add_timestamp(part, finder, *plan);
    }
    // Values of names that are shared are numbered by whoever prepared the text.
    if (plan->kind == Plan::Kind::write && !plan->repeated_names) {
        plan->volatiles = Volatiles::of(statement, [&](const Statement& part) -> const cql::Table* {
            const auto& schema = plan->router->schema();
            return schema ? schema->table(part.table.qualified() ? part.table.keyspace : keyspace, part.table.name)
                          : nullptr;
        });
    }
    return plan;
}

void collect_routes(const Plan& plan, const cql::ValuesView& values, Phases& phases, Scopes& scopes) {
    if (plan.parts.empty()) {
        if (plan.described_on)
            return add_route({routing::kDefaultScope, routing::only(*plan.described_on)}, phases, scopes);
        // No table that we could find: it may touch any. Reads of nothing we know go where everything is.
        const auto side = plan.router->metadata_side();
        const bool stands_in = plan.kind == Plan::Kind::read && !plan.is_select &&
                               side != routing::primary_of(plan.router->default_phase());
        phases.push_back(stands_in ? routing::only(side) : plan.router->of_everything());
        add_scope(routing::kDefaultScope, scopes);
        if (plan.kind != Plan::Kind::read) {
            for (const auto& migration : plan.router->migrations()) scopes.push_back(migration.route.scope);
            remove_repeats(scopes);
        }
        return;
    }
    for (const auto& part : plan.parts) {
        if (const auto tenant = part.tenant ? part.tenant->in(values) : std::nullopt) {
            add_route(part.routes->of_tenant(*tenant), phases, scopes);
        } else if (const auto tenants = part.tenant_list ? named_tenants(part, values) : std::nullopt) {
            if (tenants->empty()) add_route(part.routes->others(), phases, scopes);
            for (const auto one : *tenants) add_route(part.routes->of_tenant(one), phases, scopes);
        } else {
            add_all_routes(*part.routes, phases, scopes);
        }
    }
}

std::optional<Tenants> named_tenants(const PlanPart& part, const cql::ValuesView& values) {
    std::optional<Tenants> tenants(std::in_place);
    if (const auto tenant = part.tenant ? part.tenant->in(values) : std::nullopt) {
        tenants->push_back(*tenant);
    } else if (!part.tenant_list || !part.tenant_list->append_to(values, *tenants)) {
        tenants.reset();
    }
    return tenants;
}

std::vector<routing::Route> routes_of(const PlanPart& part, const cql::ValuesView& values) {
    const auto tenants = named_tenants(part, values);
    if (!tenants) return part.routes->all();
    if (tenants->empty()) return {part.routes->others()};
    std::vector<routing::Route> routes;
    for (const auto tenant : *tenants) routes.push_back(part.routes->of_tenant(tenant));
    return routes;
}

bool binds_server_time(const Plan& plan, const cql::ValuesView& values) {
    return std::ranges::any_of(plan.json, [&](const JsonSource& json) {
        if (values.named() && json.value.marker_name.empty()) {
            // It may be any of them.
            return std::ranges::any_of(values, [&](const cql::BoundValue& bound) {
                return bound.value.has_value() && json_depends_on_server(text_of(bound.value.bytes()), json.row_of);
            });
        }
        const auto value = json.value.in(values);
        return value && json_depends_on_server(text_of(*value), json.row_of);
    });
}

std::optional<std::int64_t> oldest_timestamp(const Plan& plan, const cql::ValuesView& values,
                                             std::optional<std::int64_t> of_frame) {
    if (plan.is_conditional || plan.is_counter) return std::nullopt;
    auto oldest = of_frame;
    for (const auto& source : plan.timestamps) {
        const auto value = source.in(values);
        if (!value || value->size() != sizeof(std::int64_t)) continue;
        oldest = std::min(oldest.value_or(INT64_MAX), load_be<std::int64_t>(value->data()));
    }
    return oldest;
}

std::optional<cql::Token> token_of(const PlanPart& part, const cql::ValuesView& values, Bytes& scratch) {
    if (part.key.empty()) return std::nullopt;
    if (part.key.size() == 1) {
        const auto value = part.key.front().in(values);
        if (!value || value->empty()) return std::nullopt;  // no server takes an empty key of one column
        return cql::murmur3_token(*value);
    }
    // As cql::append_partition_key() does it, without a list of the components in between.
    std::size_t used = 0;
    for (const auto& source : part.key) {
        const auto value = source.in(values);
        if (!value || value->size() > 0xFFFF) return std::nullopt;
        if (scratch.size() < used + value->size() + 3) scratch.resize(used + value->size() + 3);
        Byte* const to = scratch.data() + used;
        store_be(to, static_cast<std::uint16_t>(value->size()));
        if (!value->empty()) std::memcpy(to + 2, value->data(), value->size());
        to[2 + value->size()] = 0;
        used += value->size() + 3;
    }
    return cql::murmur3_token(BytesView(scratch).first(used));
}

PartitionTokens tokens_of(const PlanPart& part, const cql::ValuesView& values, Bytes& scratch) {
    PartitionTokens tokens;
    const auto add = [&](std::span<const BytesView> key) {
        scratch.clear();
        const bool fits = static_cast<bool>(cql::append_partition_key(key, scratch));
        tokens.push_back(fits ? std::optional(cql::murmur3_token(scratch)) : std::nullopt);
    };
    if (part.key_lists.empty() || !for_each_combination(part.key_lists, values, add))
        tokens.push_back(token_of(part, values, scratch));
    return tokens;
}

ClusteringKey clustering_key(const PlanPart& part, const cql::ValuesView& values) {
    ClusteringKey key;
    for (const auto& source : part.clustering) {
        const auto value = source.in(values);
        if (!value) {
            key.clear();
            break;
        }
        key.push_back(*value);
    }
    return key;
}

bool append_partition_key(const PlanPart& part, const cql::ValuesView& values, Bytes& out) {
    if (part.key.empty()) return false;
    const auto before = out.size();
    for (const auto& source : part.key) {
        const auto value = source.in(values);
        if (!value || (part.key.size() > 1 && value->size() > 0xFFFF)) {
            out.resize(before);
            return false;
        }
        if (part.key.size() == 1) {
            out.insert(out.end(), value->begin(), value->end());
            continue;
        }
        // As cql::append_partition_key() does it, without a list of the components in between.
        const auto at = out.size();
        out.resize(at + 2 + value->size() + 1);
        store_be(out.data() + at, static_cast<std::uint16_t>(value->size()));
        std::ranges::copy(*value, out.begin() + static_cast<std::ptrdiff_t>(at + 2));
    }
    return true;
}

}  // namespace penumbra::proxy
