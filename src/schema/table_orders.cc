#include "schema/table_orders.h"

#include <algorithm>
#include <memory>

#include "runtime/async.h"
#include "sync/pending/range_orders.h"

namespace penumbra::schema {

namespace {

/// Nothing where the rows of the scope are on one cluster alone, and stay there.
std::optional<routing::Side> shadow_of(const routing::Router& router, routing::ScopeId scope) {
    auto phase = router.default_phase();
    if (scope != routing::kDefaultScope) {
        const auto& migrations = router.migrations();
        const auto found = std::ranges::find(migrations, scope, &routing::ScopeRoute::id);
        if (found == migrations.end()) return std::nullopt;
        phase = found->phase;
    }
    if (!routing::is_shadowed(phase)) return std::nullopt;
    return routing::other(routing::primary_of(phase));
}

}  // namespace

Task<Status> order_tables(sync::RangeOrders* orders, routing::RouterPtr router, std::vector<TableName> tables,
                          Deadline by) {
    struct Pending {
        std::size_t under_way = 1;  ///< one more than there are, until all have been given
        Status how = ok();
    };
    const auto pending = std::make_shared<Pending>();
    const OneShot<Status> done;
    const auto ended = [pending, done](Status how) {
        if (!how) pending->how = std::move(how);
        if (--pending->under_way == 0) done.set(std::move(pending->how));
    };
    for (const auto& [keyspace, table] : tables) {
        for (const auto scope : router->table(keyspace, table).scopes()) {
            const auto shadow = shadow_of(*router, scope);
            if (!shadow) continue;
            ++pending->under_way;
            orders->order_anew(static_cast<std::uint8_t>(*shadow), scope, keyspace, table, ended);
        }
    }
    ended(ok());
    const auto timer = Shard::here().call_at(by.at, [done] {
        done.set(fail(Errc::timeout, "the journal's disk did not take the orders to resync tables in time"));
    });
    auto how = co_await done;
    Shard::here().cancel(timer);
    co_return how;
}

}  // namespace penumbra::schema
