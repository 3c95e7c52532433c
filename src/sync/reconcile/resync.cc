#include "sync/reconcile/resync.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "cql/types/token.h"
#include "sync/pending/item.h"
#include "sync/reconcile/compare.h"
#include "sync/reconcile/reconciler.h"
#include "sync/rows/value_cuts.h"
#include "sync/scan/scan.h"

namespace penumbra::sync {

namespace {

const cql::Table* table_of(const cql::SchemaPtr& schema, const std::string& keyspace, const std::string& table) {
    return schema ? schema->table(keyspace, table) : nullptr;
}

bool same(const cql::Table* left, const cql::Table* right) {
    if (left == nullptr || right == nullptr) return left == right;
    return left->id == right->id && left->columns == right->columns;
}

}  // namespace

Task<Result<Schemas>> Schemas::as_of(GuardedSession from, GuardedSession to, SteadyTime when, Deadline by) {
    Schemas schemas;
    AWAIT_VALUE(schemas.from, from.schema_as_of(when, by));
    AWAIT_VALUE(schemas.to, to.schema_as_of(when, by));
    co_return schemas;
}

Task<Result<Schemas>> Schemas::anew(GuardedSession from, GuardedSession to) {
    Schemas schemas;
    AWAIT_VALUE(schemas.from, from.schema_anew());
    AWAIT_VALUE(schemas.to, to.schema_anew());
    co_return schemas;
}

bool Schemas::same_table(const Schemas& other, const std::string& keyspace, const std::string& table) const {
    return same(table_of(from, keyspace, table), table_of(other.from, keyspace, table)) &&
           same(table_of(to, keyspace, table), table_of(other.to, keyspace, table));
}

bool Schemas::lack(const std::string& keyspace, const std::string& table) const {
    return table_of(from, keyspace, table) == nullptr && table_of(to, keyspace, table) == nullptr;
}

Resync::Resync(Pair pair, WorkOptions options, ScanOptions scan)
    : pair_(std::move(pair)), options_(std::move(options)), scan_(std::move(scan)) {}

Result<ShapePtr> shape_for_resync(const Schemas& schemas, const routing::Scope& scope,
                                  const routing::TenantColumns& tenant_column, const OwedResync& rows) {
    const auto& keyspace = rows.keyspace;
    const auto& table = rows.table;
    const auto* primary = table_of(schemas.from, keyspace, table);
    const auto* shadow = table_of(schemas.to, keyspace, table);
    if (primary == nullptr || shadow == nullptr) {
        return fail(Errc::not_found,
                    keyspace + "." + table + " does not exist on the " + (primary == nullptr ? "primary" : "shadow"));
    }
    // A tenant scope requires a table with the tenant column. Anything else is a caller error.
    TRY(auto shape, TableShape::make(*primary, *shadow, scope, tenant_column));
    // A copy may leave out what only one cluster has; who owes the shadow a write may not.
    if (!shape->left_out().empty()) {
        return fail(Errc::conflict, fmt::format("{}: the column {} is missing on the shadow, or has a different type",
                                                shape->cql_name(), shape->left_out()));
    }
    return shape;
}

namespace {

/// Who reads a partition at SERIAL finishes what was accepted there and not committed; what was not even accepted can
/// no longer be. Such a read also brings the last commit to replicas that have not heard of it.
Task<Status> read_at_serial(Requester* primary, ShapePtr shape, OwedResync order, cql::Consistency serial) {
    auto values = shape->key_values(order.partition_key, {});
    auto read = co_await primary->read(shape->select_key(), std::move(values), {}, 0, serial);
    if (!read && replicas_fail(read.error()) && !shape->clustering().empty()) {
        // Too many tombstones before its first row. Paxos is of the whole partition, and any row of it will do.
        const auto& column = shape->clustering().front();
        auto one = order.clustering.empty() ? cut_between(*column.type, {}, {}, 2) : order.clustering;
        if (!one.empty()) {
            one.resize(1);
            auto of_row = shape->key_values(order.partition_key, one);
            auto again =
                co_await primary->read(shape->select_key(" AND " + cql::quote_identifier(column.name) + " = ?"),
                                       std::move(of_row), {}, 0, serial);
            read = std::move(again);
        }
    }
    if (!read) co_return fail(std::move(read.error()).in("reading a partition of " + shape->cql_name() + " at SERIAL"));
    co_return ok();
}

Task<Status> repair_range(SplitRun* run) {
    return compare_split(run, Fix::repair);
}

Task<Status> repair_partition(Work* work, ShapePtr shape, Bytes key) {
    const auto token = cql::murmur3_token(key);
    Split split{shape, TokenRange::of(token)};
    split.partitions.push_back({token, std::move(key)});
    SplitRun run(*work, split);
    AWAIT_OK(repair_range(&run));
    if (!run.unread.empty()) co_return fail(std::move(run.unread.front().hole.why).in("reading " + shape->cql_name()));
    co_return ok();
}

Task<Status> repair_key(Work* work, ShapePtr shape, RowKey key) {
    Reconciler reconciler(*work, Fix::repair);
    AWAIT_VALUE(const bool is_done, reconciler.follow(shape, key));
    if (is_done) co_return ok();
    Split split{shape, TokenRange::of(key.token)};
    split.row = std::move(key);
    SplitRun run(*work, split);
    co_return co_await repair_range(&run);
}

/// The row of the order, and the statics if the table has any: a row's statement may write them too.
Task<Status> repair_row(Work* work, ShapePtr shape, OwedResync order) {
    RowKey key;
    key.token = cql::murmur3_token(order.partition_key);
    key.partition = std::move(order.partition_key);
    if (shape->has_statics()) {
        auto statics = key;
        statics.is_static = true;
        AWAIT_OK(repair_key(work, shape, std::move(statics)));
    }
    key.clustering = std::move(order.clustering);
    co_return co_await repair_key(work, std::move(shape), std::move(key));
}

}  // namespace

Task<Status> Resync::finish_conditional(ShapePtr shape, OwedResync order, StopSignal& stop) {
    if (!order.first_read || !cql::is_serial(*order.first_read)) co_return ok();
    Work work(pair_, options_, stop);
    // LOCAL_SERIAL has one Paxos in each data centre, and the request does not record which one ran the write.
    std::set<std::string> datacenters;
    if (order.first_read == cql::Consistency::local_serial && work.pair.from.has_remote_writers())
        datacenters = work.pair.from.remote_datacenters(order.keyspace, cql::murmur3_token(order.partition_key));
    datacenters.emplace();  // the local one
    for (const auto& datacenter : datacenters) {
        work.from.read_in(datacenter);
        AWAIT_OK(read_at_serial(&work.from, shape, order, *order.first_read));
    }
    co_return ok();
}

Task<Status> Resync::send_inserts(ShapePtr shape, OwedResync range, KeyOnlyEnds* ends, StopSignal& stop) {
    auto inserts = ends->unsent(range);
    std::erase_if(inserts, [&](const auto& one) {
        return one.key.clustering.size() != shape->clustering().size() ||
               shape->is_foreign(one.key.partition, one.key.clustering);
    });
    if (inserts.empty()) co_return ok();
    Work work(pair_, options_, stop);
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    const auto now = work.wall_seconds();
    for (const auto& one : inserts) {
        if (one.expires != 0 && one.expires <= now) continue;  // The comparison finds a row that has ended.
        auto plan = plan_writes(*shape, one.key, {}, Marker::by_insert, {now, one.timestamp, {}, one.expires});
        for (auto& write : plan.writes) writes->push_back({shape, one.key, std::move(write)});
    }
    AWAIT_OK(work.to.write_all(std::move(writes)));
    // The comparison would find these rows equal.
    if (work.report.refused > 0)
        co_return fail(Errc::conflict, "the shadow refuses the INSERT of a key-only row of " + shape->cql_name());
    ends->mark_sent(range, inserts);
    co_return ok();
}

Task<Result<Report>> Resync::run(ShapePtr shape, OwedResync order, StopSignal& stop) {
    if (shape->is_foreign(order.partition_key, order.clustering)) co_return Report();
    Work work(pair_, options_, stop);
    AWAIT_OK(work.await_readers(shape, tokens_of(order)));
    if (order.partition_key.empty()) {
        auto options = scan_;
        options.range = order.range.value_or(TokenRange{});
        Scan scan(work, std::move(options), Reads::both, repair_range);
        std::vector<ShapePtr> shapes(1, shape);
        AWAIT_OK(scan.run(std::move(shapes)));
        co_return std::move(work.report);
    }
    work.options.budgets.push_back(scan_.scanner->budget());
    // A key of other columns is of a table that was there under this name before: whatever differs is found.
    const bool is_row = order.clustering.size() == shape->clustering().size();
    auto resyncing = is_row ? repair_row(&work, shape, order) : repair_partition(&work, shape, order.partition_key);
    auto done = co_await std::move(resyncing);
    // RowWriter counts a repair's statement before it sends it.
    is_half_done_ = !done && work.report.statements > 0;
    CO_TRY(std::move(done));
    co_return std::move(work.report);
}

}  // namespace penumbra::sync
