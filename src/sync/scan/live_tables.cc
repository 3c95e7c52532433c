#include "sync/scan/live_tables.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sync/rows/schema_check.h"

namespace penumbra::sync {

namespace {

/// Before a cluster that did not answer is asked again.
constexpr Nanos kLook = Millis(200);

const cql::Table* table_of(const cql::SchemaPtr& schema, const cql::Table& known) {
    return schema ? schema->table(known.keyspace, known.name) : nullptr;
}

/// Why rows cannot be written from one to the other. Empty: they can.
std::string difference(const cql::Table* from, const cql::Table* to) {
    if (from == nullptr) return to->cql_name() + " is on one cluster only";
    const auto differences = cql::differences(*from, to);
    if (!differences.empty()) return differences.front();
    for (const auto& column : to->columns) {
        if (from->column(column.name) == nullptr)
            return to->cql_name() + " has a column " + column.name + " on one cluster only";
    }
    return {};
}

}  // namespace

bool same_columns(const TableShape& one, const TableShape& other) {
    return one.partition_key() == other.partition_key() && one.clustering() == other.clustering() &&
           one.columns() == other.columns();
}

LiveTables::LiveTables(Work& work) : work_(work), from_(work.pair.from.schema()), to_(work.pair.to.schema()) {}

Task<Status> LiveTables::await_changes() {
    AWAIT_OK(work_.know_schemas());
    const auto& pair = work_.pair;
    const auto& is_changing = work_.options.is_changing;
    if (!is_changing) co_return ok();
    const auto give_up = Deadline::in(Shard::here().clock(), kPatience);
    WaitNote::Wait wait(work_.options.note);
    const std::array notifiers{work_.options.evidence.clusters_changed.get(), work_.options.schema_changes};
    while (!give_up.passed(Shard::here().clock().now())) {
        if (work_.stop.requested()) co_return fail(Errc::cancelled, "stopped");
        const auto seen = Notifier::version_of(notifiers);
        const auto from = pair.from.schema();
        const auto to = pair.to.schema();
        const auto problems = schema_problems(*from, *to, pair.scope, pair.tenant_column);
        const auto changing = std::ranges::find_if(
            problems, [&](const SchemaProblem& one) { return is_changing(one.table.first, one.table.second); });
        if (changing != problems.end()) {
            wait.say("a schema change has not reached both clusters: " + changing->text);
            co_await Notifier::wait_for_any(notifiers, seen, give_up, &work_.stop);
        } else if (from == pair.from.schema() && to == pair.to.schema()) {
            break;
        }
    }
    co_return ok();
}

Task<Result<ShapePtr>> LiveTables::now(ShapePtr known) {
    const auto from = work_.pair.from.schema();
    const auto to = work_.pair.to.schema();
    if (from == from_ && to == to_) co_return known;
    const auto* primary = table_of(from, known->table());
    const auto* shadow = table_of(to, known->table());
    if (primary != nullptr && shadow != nullptr && difference(primary, shadow).empty() &&
        primary->columns == known->table().columns)
        co_return known;
    co_return co_await as_of_now(std::move(known));
}

Task<Result<ShapePtr>> LiveTables::as_of_now(ShapePtr known) {
    const auto give_up = Deadline::in(Shard::here().clock(), kPatience);
    WaitNote::Wait wait(work_.options.note);
    const auto& changed = *work_.options.evidence.clusters_changed;
    for (;;) {
        if (work_.stop.requested()) co_return fail(Errc::cancelled, "stopped");
        const auto now = Shard::here().clock().now();
        const auto seen = changed.version();
        auto from = co_await work_.pair.from.schema_as_of(now, work_.soon());
        auto to = co_await work_.pair.to.schema_as_of(now, work_.soon());
        std::string why;
        if (!from || !to) {
            const auto& error = from ? to.error() : from.error();
            if (classify(error) != Failure::passing) co_return fail(error);
            why = error.what;
        } else {
            const auto* primary = table_of(from.value(), known->table());
            const auto* shadow = table_of(to.value(), known->table());
            if (primary == nullptr && shadow == nullptr) co_return ShapePtr();
            // An operator drops a view on one cluster to rebuild it.
            if (known->table().is_view && (primary == nullptr || shadow == nullptr)) co_return ShapePtr();
            why = difference(primary, shadow);
            if (why.empty()) {
                const auto* base = from.value()->table(primary->keyspace, primary->base);
                CO_TRY(auto shape,
                       TableShape::make(*primary, *shadow, work_.pair.scope, work_.pair.tenant_column, base));
                co_return same_columns(*shape, *known) ? known : shape;
            }
            if (give_up.passed(now)) co_return fail(Errc::conflict, "the schemas differ: " + why);
        }
        wait.say("a schema change has not reached both clusters: " + why);
        if (from && to) {
            co_await changed.wait(seen, give_up, &work_.stop);
        } else {
            co_await sleep(kLook, &work_.stop);  // between attempts to read the schemas
        }
    }
}

}  // namespace penumbra::sync
