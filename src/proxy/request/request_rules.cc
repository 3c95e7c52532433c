#include "proxy/request/request_rules.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/inject.h"
#include "proxy/client/paging.h"
#include "proxy/plan/cdc_read.h"
#include "proxy/plan/closed_rows.h"
#include "proxy/plan/server_rules.h"

namespace penumbra::proxy {

namespace {

bool has_row_on_target(const PlanPart& part, const cql::ValuesView& values) {
    return std::ranges::any_of(routes_of(part, values), [](const auto& route) {
        return routing::primary_of(route.phase) == routing::Side::target;
    });
}

}  // namespace

ServerKinds ServerKinds::of(const ShardServices& shard) {
    const auto runs_scylla = [&shard](routing::Side side) {
        const auto& topology = shard.pool(side).topology();
        return topology ? std::optional(topology->is_scylla) : std::nullopt;
    };
    return {runs_scylla(routing::Side::source), runs_scylla(routing::Side::target)};
}

std::string_view closed_rows_refusal(const ClientRequest& request) {
    for (const auto& piece : request.pieces) {
        if (const auto why = closure_of(*piece.plan, piece.values); !why.empty()) return why;
    }
    return {};
}

std::string cleanup_refusal(const ClientRequest& request, const routing::Router& router) {
    if (!request.is_write()) return {};
    std::int64_t cleaned_at = 0;
    for (const auto scope : request.scopes) cleaned_at = std::max(cleaned_at, router.of_scope(scope).cleaned_at);
    const auto is_hidden = [&](const Piece& piece) {
        const auto oldest = oldest_timestamp(*piece.plan, piece.values, request.parameters.timestamp);
        return oldest.value_or(INT64_MAX) <= cleaned_at;
    };
    if (cleaned_at == 0 || std::ranges::none_of(request.pieces, is_hidden)) return {};
    return fmt::format(
        "a cleanup deleted rows of this migration on the target at timestamp {}, and its tombstones would hide "
        "this write. Write with a later timestamp. The write was not executed",
        cleaned_at);
}

std::string old_write_refusal(const ClientRequest& request, ShardServices& shard) {
    const auto now = shard.stats().recent_wall_micros;
    const auto& context = shard.context();
    for (const auto& piece : request.pieces) {
        const auto oldest = oldest_timestamp(*piece.plan, piece.values, request.parameters.timestamp);
        if (oldest.value_or(now) >= now - sync::TimestampFloors::kMostSkew) [[likely]]
            continue;
        for (const auto& part : piece.plan->parts) {
            const auto* table = piece.plan->table_of(part);
            if (table == nullptr || part.is_delete) continue;
            for (const auto& route : routes_of(part, piece.values)) {
                const auto since = shard.router()->of_scope(route.scope).copied_since;
                const auto primary = routing::primary_of(route.phase);
                if (since == 0 || *oldest >= since ||
                    !context.accepted_losses.load()->requires_tombstones(*table, Micros(now - since)))
                    continue;
                return fmt::format(
                    "the {} lacks the tombstones of {} from before timestamp {}, so this write could bring a deleted "
                    "row back. Write with a later timestamp. The write was not executed. {}",
                    routing::to_string(primary), table->cql_name(), since,
                    schema::AcceptedLosses::remedy(*table, schema::AcceptedLosses::kTombstones));
            }
        }
    }
    return {};
}

std::string_view unsafe_write_refusal(const ClientRequest& request, const routing::Router& router,
                                      ServerKinds servers) {
    // An application that came from ScyllaDB already expects its behaviour.
    const bool loses_statics =
        servers.is_scylla(routing::Side::target) && !servers.source_is_scylla.value_or(router.source_is_done());
    std::string_view why;
    for (const auto& piece : request.pieces) {
        if (piece.plan->is_transaction && routing::is_shadowed(request.phase)) {
            why =
                "BEGIN TRANSACTION on a table that is being migrated: each cluster would decide the transaction for "
                "itself. The statement was not executed";
        }
        for (const auto& part : piece.plan->parts) {
            // No resync could bring such a write to the shadow.
            const auto* table = piece.plan->writes_unreadable_table ? piece.plan->table_of(part) : nullptr;
            if (table != nullptr && !table->unreadable.empty() &&
                std::ranges::any_of(routes_of(part, piece.values), routing::is_shadowed, &routing::Route::phase))
                why = table->unreadable;
            if (!loses_statics || !writes_json_statics(part, piece.values) || !has_row_on_target(part, piece.values))
                continue;
            why =
                "INSERT JSON into a table with static columns: ScyllaDB would neither set nor clear them. List the "
                "columns and values instead of JSON, or omit the static columns and add DEFAULT UNSET. The statement "
                "was not executed";
        }
    }
    return why;
}

std::string_view lost_condition_refusal(const ClientRequest& request, ServerKinds servers) {
    // An application that came from ScyllaDB already expects its behaviour.
    if (!servers.is_scylla(routing::primary_of(request.phase)) || servers.is_scylla(routing::Side::source)) return {};
    return "INSERT JSON with IF NOT EXISTS: ScyllaDB would write the row even if it exists. List the columns and "
           "values instead of JSON. The statement was not executed";
}

std::string_view cdc_refusal(const ClientRequest& request, const routing::Router& router) {
    if (!request.is_read() || request.pieces.empty() || request.pieces.front().plan->cdc_base.empty()) return {};
    const auto& plan = *request.pieces.front().plan;
    return cdc_read_refusal(router, plan.parts.front().keyspace, plan.cdc_base);
}

bool needs_split(const ClientRequest& request, const Phases& phases) {
    if (request.is_write()) return !routing::share_clusters(phases) && request.touches_rows();
    if (!request.is_read() || !request.touches_rows()) return false;
    const auto& plan = *request.pieces.front().plan;
    if (!plan.is_select) return false;
    const auto issuer = request.page_side.value_or(issuer_of_untagged(request.phase));
    // System keyspaces are exempt, because a trace may be on either cluster.
    const bool follows_old_primary = request.has_cursor() && issuer != routing::primary_of(request.phase) &&
                                     !routing::is_system_keyspace(plan.parts.front().keyspace);
    const auto& paging_state = request.parameters.paging_state;
    return !routing::share_primary(phases) || follows_old_primary ||
           (paging_state && is_merged_paging_state(paging_state->bytes()));
}

bool has_two_primaries(const Plan& plan) {
    return !plan.parts.empty() && std::ranges::none_of(plan.parts, [](const auto& part) {
        return routing::share_primary(part.routes->phases());
    });
}

routing::Phase preparing_phase(const Plan& plan, const ShardServices& shard) {
    const auto& router = *shard.router();
    const auto& context = shard.context();
    Phases phases;
    for (const auto& part : plan.parts) phases.push_back(routing::meet(part.routes->phases()));
    const auto phase = phases.empty() ? router.default_phase() : routing::meet(phases);
    // Either cluster can prepare it. Applications prepare all their statements when they start.
    const auto side = routing::primary_of(phase);
    const bool is_down = context.cluster(side).is_down() || !shard.pool(side).topology();
    const auto has_tables = [&](routing::Side one) {
        const auto schema = context.cluster(one).schema();
        return schema && std::ranges::all_of(plan.parts, [&](const PlanPart& part) {
                   return schema->table(part.keyspace, part.table) != nullptr;
               });
    };
    // A cluster that has a stand-in may be up, and serve a table that the stand-in lacks.
    const bool is_needed = !is_down && has_tables(side) && !has_tables(routing::other(side));
    const bool is_replaced =
        side == routing::primary_of(router.default_phase()) && side != router.metadata_side() && !is_needed;
    // The statement may name a table that only the other cluster has and serves.
    const bool is_served_there = std::ranges::any_of(plan.parts, [&](const PlanPart& part) {
        return router.has_rows_on(routing::other(side), part.keyspace, part.table);
    });
    const bool lacks_table = is_served_there && !has_tables(side) && has_tables(routing::other(side));
    return is_replaced || lacks_table || (is_down && context.cluster(routing::other(side)).is_connected())
               ? routing::only(routing::other(side))
               : phase;
}

bool lacks_columns(routing::Side side, const Plan& plan, const ShardServices& shard) {
    const auto& other = shard.context().cluster(routing::other(side));
    const auto here = shard.context().cluster(side).schema(), there = other.schema();
    if (!here || !there || !other.is_connected()) return false;
    return std::ranges::any_of(plan.parts, [&](const PlanPart& part) {
        const auto* own = here->table(part.keyspace, part.table);
        const auto* twin = there->table(part.keyspace, part.table);
        return own && twin && plan.router->has_rows_on(routing::other(side), part.keyspace, part.table) &&
               std::ranges::any_of(twin->columns, [own](const auto& column) { return !own->column(column.name); });
    });
}

std::string divided_batch_refusal(const Plan& plan, const ShardServices& shard) {
    if (plan.parts.size() < 2 || plan.unknown_table) return {};
    std::vector<std::string> lacks;
    for (const auto side : routing::kSides) {
        const auto schema = shard.context().cluster(side).schema();
        const auto missing = std::ranges::find_if(
            plan.parts, [&](const PlanPart& part) { return schema && !schema->table(part.keyspace, part.table); });
        if (missing == plan.parts.end()) return {};
        lacks.push_back(fmt::format("the {} lacks {}.{}", routing::to_string(side), missing->keyspace, missing->table));
    }
    return fmt::format(
        "neither cluster can prepare this batch, because {} and {}; prepare its statements one by one, or run "
        "`penumbra schema copy`",
        lacks[0], lacks[1]);
}

std::optional<routing::Phase> estimating_phase(const Piece& piece, const ProxyContext& context) {
    const auto side = estimating_side(*piece.plan, piece.values);
    if (!side) return std::nullopt;
    const auto& cluster = context.cluster(*side);
    const auto schema = cluster.schema();
    // ScyllaDB has no table_estimates. An old estimate is better than an error.
    if (!cluster.is_connected() || !schema || !schema->table("system", piece.plan->parts.front().table))
        return std::nullopt;
    return routing::only(*side);
}

cql::WriteError error_meaning(const ClientRequest& request, cql::ErrorCode code, routing::Side side,
                              ServerKinds servers) {
    const auto kind = !request.is_of_one_partition() ? cql::WriteKind::several_partitions
                      : request.is_counter()         ? cql::WriteKind::counter
                      : request.is_conditional()     ? cql::WriteKind::conditional
                                                     : cql::WriteKind::plain;
    return cql::meaning_of(code, kind, servers.is_scylla(side) ? cql::ServerKind::scylla : cql::ServerKind::cassandra);
}

bool json_differs(const ClientRequest& request, ServerKinds servers) {
    const bool are_alike = servers.source_is_scylla && servers.source_is_scylla == servers.target_is_scylla;
    return std::ranges::any_of(request.pieces, [&](const Piece& piece) {
        const auto writes_statics = [&](const PlanPart& part) { return writes_json_statics(part, piece.values); };
        return binds_server_time(*piece.plan, piece.values) ||
               (!are_alike && std::ranges::any_of(piece.plan->parts, writes_statics));
    });
}

bool is_known_to_differ(const ClientRequest& request, const sync::WriteSamples& samples) {
    return samples.any_differs() && std::ranges::any_of(request.pieces, [&](const Piece& piece) {
               return std::ranges::any_of(piece.plan->parts,
                                          [&](const PlanPart& part) { return samples.differs(part.shape); });
           });
}

bool is_backdated(const ClientRequest& request, ShardServices& shard) {
    std::int64_t shadow_since = 0;
    for (const auto scope : request.scopes)
        shadow_since = std::max(shadow_since, shard.router()->of_scope(scope).shadow_since);
    const auto& floors = *shard.context().floors;
    const auto* first = request.pieces.size() == 1 ? request.pieces.front().plan->parts.data() : nullptr;
    const auto now = Shard::here().clock().wall_micros();
    return std::ranges::any_of(request.pieces, [&](const Piece& piece) {
        const auto oldest = oldest_timestamp(*piece.plan, piece.values, request.write_timestamp());
        return oldest && std::ranges::any_of(piece.plan->parts, [&](const PlanPart& part) {
                   const auto is_below = [&](auto token) { return floors.is_below(token, *oldest, shadow_since, now); };
                   if (&part == first && request.token) return is_below(request.token);
                   return std::ranges::any_of(tokens_of(part, piece.values, shard.scratch()), is_below);
               });
    });
}

std::string_view stray_timestamp_refusal(const ClientRequest& request, ShardServices& shard) {
    const auto& floors = *shard.context().floors;
    const auto primary = routing::primary_of(request.phase);
    const auto now = shard.stats().recent_wall_micros;
    if (!request.is_write() || !floors.has_strays(primary, now)) [[likely]]
        return {};
    if ((request.subrequest && request.subrequest->sent) || INJECT("proxy.write_below_stray")) return {};
    for (const auto& piece : request.pieces) {
        const auto oldest = oldest_timestamp(*piece.plan, piece.values, request.write_timestamp());
        const auto is_hidden = [&](auto token) {
            return token && floors.is_below_stray(primary, *token, *oldest, now);
        };
        for (const auto& part : piece.plan->parts) {
            if (oldest && std::ranges::any_of(tokens_of(part, piece.values, shard.scratch()), is_hidden)) {
                return "the new primary has a later timestamp in this partition, from a failed write or a repair, "
                       "which "
                       "would hide this write. Check the clients' clocks. The write was not executed";
            }
        }
    }
    return {};
}

bool is_postdated(const ClientRequest& request, const Clock& clock) {
    constexpr std::int64_t kAhead = Micros(Seconds(60)).count();
    return std::ranges::any_of(request.pieces, [&clock](const Piece& piece) {
        return !piece.plan->timestamps.empty() &&
               oldest_timestamp(*piece.plan, piece.values, std::nullopt) > clock.wall_micros() + kAhead;
    });
}

}  // namespace penumbra::proxy
