// What a migration moves: named when it is created, and changed before it begins.
#include <boost/json.hpp>

#include "admin/documents/json.h"
#include "admin/handlers/api.h"
#include "control/store/records.h"

namespace penumbra::admin {

namespace json = boost::json;

namespace {

/// A scope as an edit of nothing: what is missing is not said.
struct Said {
    control::ScopeEdit scope;
    bool dry_run = false;
    std::optional<control::Purpose> purpose;
};

Result<Said> parse_scope(Body& body) {
    Said said;
    TRY(said.dry_run, body.boolean("dry_run"));
    TRY(const auto purpose, body.text("purpose"));
    if (purpose) {
        TRY(said.purpose, control::parse_purpose(*purpose));
    }
    if (body.has("tenants")) {
        TRY(said.scope.tenants, body.texts("tenants"));
    }
    TRY(auto tables, body.object("tables"));
    if (tables.has("allow")) {
        TRY(const auto allow, tables.texts("allow"));
        TRY(said.scope.allow, control::parse_patterns(allow));
    }
    if (tables.has("deny")) {
        TRY(const auto deny, tables.texts("deny"));
        TRY(said.scope.deny, control::parse_patterns(deny));
    }
    TRY(tables.finish());
    return said;
}

/// Null if the source was not searched.
json::value unmatched_json(const control::UnmatchedTenants& unmatched) {
    if (!unmatched) return nullptr;
    json::array all;
    for (const auto& one : *unmatched) {
        all.push_back(
            json::object{{"tenant", one.name}, {"nearest", text_or_null(one.nearest)}, {"certain", one.is_certain}});
    }
    return all;
}

json::object to_json(const control::HealthMonitor& health, const control::Draft& draft, bool dry_run,
                     const control::UnmatchedTenants& unmatched, std::int64_t now) {
    auto out = admin::to_json(draft.migration, journal::Owed(), now);
    out["health"] = admin::to_json(health.of(draft.migration), draft.migration);
    out["job"] = nullptr;
    out["dry_run"] = dry_run;
    json::array moved, left;
    for (const auto& table : draft.tables.moved) moved.emplace_back(table);
    for (const auto& [table, why, is_named] : draft.tables.left)
        left.push_back(json::object{{"table", table}, {"why", why}, {"named", is_named}});
    out["unmatched_tenants"] = unmatched_json(unmatched);
    out["moves"] = std::move(moved);
    out["leaves"] = std::move(left);
    return out;
}

}  // namespace

Task<Result<http::Response>> Api::create(Call call) {
    CO_TRY(auto members, Body::parse(call.body));
    CO_TRY(auto name, members.text("name"));
    if (!name) co_return fail(Errc::invalid_argument, "\"name\" is missing");
    CO_TRY(auto said, parse_scope(members));
    control::NewMigration order;
    CO_TRY(order.scope.is_rest, members.boolean("rest"));
    CO_TRY(order.follows_cleanup, members.boolean("after_cleanup"));
    CO_TRY(members.finish());
    order.name = std::move(*name);
    order.by = call.by;
    order.purpose = said.purpose.value_or(control::Purpose::move);
    order.scope.tenants = std::move(said.scope.tenants).value_or(std::vector<std::string>());
    order.scope.allow = std::move(said.scope.allow).value_or(std::vector<routing::TablePattern>());
    order.scope.deny = std::move(said.scope.deny).value_or(std::vector<routing::TablePattern>());
    AWAIT_VALUE(const auto unmatched, coordinator_.tenant_finder().unmatched(order.scope));
    const auto now = Shard::here().clock().wall_micros();
    if (said.dry_run) {
        AWAIT_VALUE(const auto draft, coordinator_.draft(std::move(order)));
        co_return http::json_response(to_json(coordinator_.health(), draft, true, unmatched, now));
    }
    AWAIT_VALUE(const auto migration, coordinator_.create(std::move(order)));
    const auto draft = coordinator_.drafted(migration);
    auto out = to_json(coordinator_.health(), draft, false, unmatched, now);
    auto& shared = out["shared_tables"].emplace_array();
    for (const auto& left : draft.tables.shared)
        shared.push_back(json::object{{"table", left.table}, {"why", left.why}});
    co_return http::json_response(out, 201);
}

Task<Result<http::Response>> Api::edit(Call call) {
    CO_TRY(auto members, Body::parse(call.body));
    CO_TRY(auto said, parse_scope(members));
    CO_TRY(said.scope.add_tenants, members.texts("add_tenants"));
    CO_TRY(said.scope.remove_tenants, members.texts("remove_tenants"));
    CO_TRY(members.finish());
    if (said.purpose) {
        const auto& edit = said.scope;
        if (edit.tenants || edit.allow || edit.deny || !edit.add_tenants.empty() || !edit.remove_tenants.empty())
            co_return fail(Errc::invalid_argument, "change the purpose and the scope in separate commands");
        AWAIT_VALUE(const auto migration, coordinator_.set_purpose(call.name(), *said.purpose, said.dry_run, call.by));
        auto out = json_of(migration, Shard::here().clock().wall_micros());
        out["dry_run"] = said.dry_run;
        co_return http::json_response(out);
    }
    const std::string nobody;
    AWAIT_VALUE(const auto planned, coordinator_.edit(call.name(), said.scope, true, nobody));
    AWAIT_VALUE(const auto unmatched, coordinator_.tenant_finder().unmatched(planned.migration.scope));
    AWAIT_VALUE(const auto draft, coordinator_.edit(call.name(), std::move(said.scope), said.dry_run, call.by));
    co_return http::json_response(
        to_json(coordinator_.health(), draft, said.dry_run, unmatched, Shard::here().clock().wall_micros()));
}

Task<Result<http::Response>> Api::unmatched_tenants(Call call) {
    CO_TRY(const auto migration, coordinator_.find(call.name()));
    AWAIT_VALUE(const auto unmatched, coordinator_.tenant_finder().unmatched(migration.scope));
    json::object out;
    out["unmatched_tenants"] = unmatched_json(unmatched);
    co_return http::json_response(out);
}

}  // namespace penumbra::admin
