#include "sync/guard/write_guard.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "cql/types/token.h"
#include "routing/router.h"

namespace penumbra::sync {

namespace {

using routing::Side;
using Kind = WritePurpose::Kind;

/// Error::detail of a write that waits. No server sends a negative code.
constexpr std::int32_t kWithheld = -1;

Error withheld(std::string why) {
    Error error(Errc::unavailable, std::move(why));
    error.detail = kWithheld;
    return error;
}

/// The tenant column's value, if the key has it.
std::optional<BytesView> tenant_in_key(const cql::ColumnDef& column, std::size_t key_columns, const WrittenRow& row) {
    const auto at = static_cast<std::size_t>(column.position);
    if (column.kind == cql::ColumnKind::clustering && at < row.clustering.size()) return BytesView(row.clustering[at]);
    if (column.kind != cql::ColumnKind::partition_key || row.partition.empty()) return std::nullopt;
    if (key_columns == 1) return row.partition;
    const auto parts = cql::split_partition_key(row.partition, key_columns);
    return parts ? std::optional<BytesView>(parts.value()[at]) : std::nullopt;
}

/// Whether the scope owns the row. If the key does not tell the tenant, the scope must own some rows of the table.
bool owns(routing::ScopeId scope, const routing::TableRoutes& routes, std::size_t key_columns, const WrittenRow& row) {
    if (!routes.depends_on_tenant()) return routes.others().scope == scope;
    if (const auto tenant = tenant_in_key(*routes.tenant_column(), key_columns, row))
        return routes.of_tenant(*tenant).scope == scope;
    bool has_rows = false;
    routes.for_each([&](const routing::Route& route) { has_rows |= route.scope == scope; });
    return has_rows;
}

bool phase_allows(const WritePurpose& purpose, routing::Phase phase) {
    const bool is_primary = routing::primary_of(phase) == purpose.side();
    switch (purpose.kind()) {
        case Kind::repair:
            return routing::is_shadowed(phase) && !is_primary;
        case Kind::restore:
            return is_primary;
        case Kind::expiry:
            return routing::is_shadowed(phase);
        case Kind::cleanup:
            return phase == routing::only(routing::other(purpose.side()));
    }
    return false;
}

Error refusal(const WritePurpose& purpose, const WrittenRow& row, std::string_view why) {
    auto text = fmt::format("Penumbra may not change {}.{} on the {}: {}", row.keyspace, row.table,
                            routing::to_string(purpose.side()), why);
    return purpose.kind() == Kind::cleanup ? withheld(std::move(text)) : Error(Errc::conflict, std::move(text));
}

constexpr auto* kNoRoutes = "the routes are not loaded yet";
constexpr std::string_view kForeign = "the row belongs to another migration, or to none";

Status check_rows(const routing::Router& router, const WritePurpose& purpose, std::span<const WrittenRow> rows) {
    const auto route = router.of_scope(purpose.scope()).route;
    const WrittenRow* first = nullptr;  // of the rows of one table
    const routing::TableRoutes* routes = nullptr;
    std::size_t key_columns = 0;
    for (const auto& row : rows) {
        if (first == nullptr || first->keyspace != row.keyspace || first->table != row.table) {
            first = &row;
            const auto* table = router.schema() ? router.schema()->table(row.keyspace, row.table) : nullptr;
            if (table == nullptr)
                return fail(withheld(fmt::format("the owner of {}.{} is not known yet", row.keyspace, row.table)));
            if (const auto why = router.closures().refusal(row.keyspace, row.table, route); !why.empty())
                return fail(withheld(std::string(why)));
            if (!phase_allows(purpose, route.phase))
                return fail(refusal(purpose, row, fmt::format("the phase is {}", routing::to_string(route.phase))));
            routes = &router.table(row.keyspace, row.table);
            key_columns = routes->depends_on_tenant() ? table->partition_key().size() : 0;
        }
        if (!owns(purpose.scope(), *routes, key_columns, row)) return fail(refusal(purpose, row, kForeign));
    }
    return ok();
}

}  // namespace

bool is_withheld(const Error& error) {
    return error.code == Errc::unavailable && error.detail == kWithheld;
}

void WriteGuard::set_router(std::shared_ptr<const routing::Router> router) {
    const std::lock_guard lock(mutex_);
    router_.swap(router);
    changed_.notify();
}

std::shared_ptr<const routing::Router> WriteGuard::router() const {
    const std::lock_guard lock(mutex_);
    return router_;
}

Status WriteGuard::check(const WritePurpose& purpose, std::span<const WrittenRow> rows) const {
    const auto now = router();
    return now ? check_rows(*now, purpose, rows) : fail(withheld(kNoRoutes));
}

Status WriteGuard::check(const PendingWrite& write, Side to) const {
    const auto now = router();
    if (!now) return fail(withheld(kNoRoutes));
    // The default scope has the logged batches of all migrations. A scope that a restored state lacks has its route
    // too.
    const auto route = now->of_scope(write.scope).route;
    if (route.scope == routing::kDefaultScope || route.phase != routing::only(routing::other(to))) return ok();
    return fail(Errc::conflict, fmt::format("the phase of its migration is {}", routing::to_string(route.phase)));
}

Result<WritePermit> WriteGuard::permit_pending(const PendingWrite& write, Side to) const {
    if (to != write.side && !write.is_for_both)
        return fail(Errc::internal, fmt::format("the write is not pending for the {}", routing::to_string(to)));
    TRY(check(write, to));
    return WritePermit();
}

Result<WritePermit> WriteGuard::permit(const WritePurpose& purpose, std::span<const WrittenRow> rows) const {
    if (INJECT("sync.forget_guard")) return WritePermit();
    if (options_.has_lease && !options_.has_lease() && !INJECT("sync.write_without_lease"))
        return fail(withheld("the leader has not renewed the lease of these rows"));
    TRY(check(purpose, rows));
    if (options_.on_write && purpose.kind() != Kind::cleanup) options_.on_write(purpose.scope(), rows);
    if (purpose.kind() != Kind::cleanup || INJECT("sync.clean_without_authority")) return WritePermit();
    const auto authority = routing::other(purpose.side());
    const auto now = router();
    const bool is_retired = now && now->is_retired(authority);
    if (is_retired || (options_.is_up && !options_.is_up(authority))) {
        return fail(withheld(fmt::format("the {} is {}, so the {} may have the only copy of these rows",
                                         routing::to_string(authority), is_retired ? "retired" : "down",
                                         routing::to_string(purpose.side()))));
    }
    return WritePermit();
}

std::vector<std::pair<routing::ScopeId, Side>> WriteGuard::shadows_of(const WrittenRow& row) const {
    std::vector<std::pair<routing::ScopeId, Side>> shadows;
    const auto now = router();
    const auto* table = now && now->schema() ? now->schema()->table(row.keyspace, row.table) : nullptr;
    if (table == nullptr) return shadows;
    const auto add = [&shadows](const routing::Route& route) {
        const std::pair shadow(route.scope, routing::other(routing::primary_of(route.phase)));
        if (routing::is_shadowed(route.phase) && std::ranges::count(shadows, shadow) == 0) shadows.push_back(shadow);
    };
    const auto& routes = now->table(row.keyspace, row.table);
    if (!routes.depends_on_tenant()) {
        add(routes.others());
    } else if (const auto tenant = tenant_in_key(*routes.tenant_column(), table->partition_key().size(), row)) {
        add(routes.of_tenant(*tenant));
    } else {
        routes.for_each(add);
    }
    return shadows;
}

Task<std::optional<WritePurpose>> WriteGuard::expiry(routing::ScopeId scope, Side on,
                                                     std::int64_t read_at_micros) const {
    if (options_.confirm_proof && !INJECT("sync.expire_without_proof")) {
        const bool is_proven = co_await options_.confirm_proof(scope, routing::other(on), read_at_micros);
        if (!is_proven) co_return std::nullopt;
    }
    co_return WritePurpose(Kind::expiry, scope, on);
}

}  // namespace penumbra::sync
