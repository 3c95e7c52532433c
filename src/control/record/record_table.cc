#include "control/record/record_table.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "cluster/clients.h"
#include "cql/language/rewrite.h"
#include "cql/protocol/error_message.h"
#include "cql/schema/record_table.h"
#include "cql/types/type.h"
#include "schema/schema_agreement.h"

namespace penumbra::control {

RecordTable::RecordTable(cluster::Cluster& cluster, std::string keyspace)
    : cluster_(cluster),
      session_(cluster.record_session()),
      keyspace_(std::move(keyspace)),
      name_(fmt::format("{}.{}", cql::quote_identifier(keyspace_), cql::kRecordTable)) {}

Error RecordTable::lacks(std::span<const std::string_view> rights, std::string_view resource) const {
    const auto& user = cluster_.options().pool.credentials.username;
    std::string text = "Penumbra's user lacks a permission. Run there:";
    for (const auto right : rights)
        text +=
            fmt::format(" GRANT {} ON {} TO {};", right, resource, user.empty() ? "ROLE" : cql::quote_identifier(user));
    return {Errc::conflict, std::move(text)};
}

Task<Result<cql::Rows>> RecordTable::run(std::string text, std::int64_t timestamp) {
    cluster::QueryOptions options;
    options.by = Deadline::in(Shard::here().clock(), kRequestTimeout);
    options.timestamp = timestamp;
    auto rows = co_await session_->execute(text, {}, options);
    // A failover must work with few nodes, and a data centre that was added later has no replica.
    if (!rows && cql::has_code(rows.error(), cql::ErrorCode::unavailable)) {
        options.consistency = cql::Consistency::one;
        rows = co_await session_->execute(text, {}, options);
    }
    if (!rows && cql::has_code(rows.error(), cql::ErrorCode::unauthorized))
        co_return fail(lacks(kRights, "TABLE " + name_));
    co_return rows;
}

Task<Result<bool>> RecordTable::exists(std::string schema_table, std::string condition) {
    AWAIT_VALUE(const auto rows,
                run(fmt::format("SELECT keyspace_name FROM system_schema.{} WHERE keyspace_name = {}{}", schema_table,
                                cql::string_literal(keyspace_), condition),
                    0));
    co_return !rows.empty();
}

Task<Result<RecordRows>> RecordTable::read(std::string part, std::string item) {
    auto text = fmt::format("SELECT item, value FROM {} WHERE part = {}", name_, cql::string_literal(part));
    if (!item.empty()) text += " AND item = " + cql::string_literal(item);
    const auto rows = co_await run(std::move(text), 0);
    if (!rows && (rows.error().code == Errc::conflict || cql::has_code(rows.error(), cql::ErrorCode::invalid))) {
        AWAIT_VALUE(const bool is_there,
                    exists("tables", " AND table_name = " + cql::string_literal(cql::kRecordTable)));
        if (!is_there) co_return fail(Errc::not_found, "the table does not exist");
    }
    if (!rows) co_return fail(rows.error());
    RecordRows found;
    for (const auto row : rows.value()) {
        if (row.has("value")) found.emplace(text_of(row["item"].bytes()), text_of(row["value"].bytes()));
    }
    co_return found;
}

std::string RecordTable::insertion(std::string_view part, std::string_view item, std::string_view value) const {
    return fmt::format("INSERT INTO {} (part, item, value) VALUES ({}, {}, {})", name_, cql::string_literal(part),
                       cql::string_literal(item), cql::string_literal(value));
}

std::string RecordTable::deletion(std::string_view part, std::string_view item) const {
    return fmt::format("DELETE FROM {} WHERE part = {}{}", name_, cql::string_literal(part),
                       item.empty() ? "" : " AND item = " + cql::string_literal(item));
}

Task<Status> RecordTable::write(std::string part, Changes changes, std::uint64_t serial) {
    constexpr std::size_t kRowsOfBatch = 100;
    for (auto next = changes.begin(); next != changes.end();) {
        std::string text = "BEGIN UNLOGGED BATCH ";
        for (std::size_t count = 0; count < kRowsOfBatch && next != changes.end(); ++count, ++next)
            text += (next->second ? insertion(part, next->first, *next->second) : deletion(part, next->first)) + "; ";
        AWAIT_OK(run(text + "APPLY BATCH", static_cast<std::int64_t>(serial)));
    }
    co_return ok();
}

std::int64_t RecordTable::next_timestamp() {
    return last_timestamp_ = std::max(last_timestamp_ + 1, Shard::here().clock().wall_micros());
}

Task<Status> RecordTable::put(std::string item, std::string value, Seconds lifetime) {
    AWAIT_OK(run(fmt::format("{} USING TTL {}", insertion(RecordIndex::kPart, item, value), lifetime.count()),
                 next_timestamp()));
    co_return ok();
}

Task<Status> RecordTable::erase(std::string item) {
    AWAIT_OK(run(deletion(RecordIndex::kPart, item), next_timestamp()));
    co_return ok();
}

Task<Status> RecordTable::erase_entry(RecordHead head) {
    AWAIT_OK(run(deletion(RecordIndex::kPart, head.item()), static_cast<std::int64_t>(head.serial)));
    AWAIT_OK(run(deletion(head.part(), {}), static_cast<std::int64_t>(head.serial)));
    co_return co_await erase(RecordIndex::bypass_item(head.state));
}

Task<Status> RecordTable::run_ddl(std::string text, std::string resource) {
    constexpr Seconds kPatience{8};
    // Two nodes that create one table at once give it two ids, so all proxies choose the same node.
    const auto topology = cluster_.topology();
    const auto down = cluster_.pool().nodes_down();
    const auto rank = [&](const cluster::Node& node) {
        return std::tuple(node.datacenter != topology->local_datacenter,
                          std::ranges::contains(down, node.endpoint, &cluster::Pool::DownNode::node), node.host_id);
    };
    const auto chosen = std::ranges::min_element(topology->nodes, {}, rank)->endpoint;
    const auto done = co_await cluster::read_on_node(session_.get(), chosen, std::move(text),
                                                     Deadline::in(Shard::here().clock(), kPatience));
    if (done) co_return ok();
    static constexpr std::array<std::string_view, 1> kCreate{"CREATE"};
    co_return fail(cql::has_code(done.error(), cql::ErrorCode::unauthorized) ? lacks(kCreate, resource) : done.error());
}

Task<Status> RecordTable::create() {
    constexpr std::size_t kReplicas = 3;
    const auto keyspace = cql::quote_identifier(keyspace_);
    AWAIT_VALUE(const bool has_keyspace, exists("keyspaces", {}));
    if (!has_keyspace) {
        const auto topology = cluster_.topology();
        std::map<std::string, std::size_t> sizes;
        for (const auto& node : topology->nodes) ++sizes[node.datacenter];
        auto text = fmt::format(
            "CREATE KEYSPACE IF NOT EXISTS {} WITH replication = {{'class': 'NetworkTopologyStrategy'", keyspace);
        for (const auto& [datacenter, nodes] : sizes)
            text += fmt::format(", {}: {}", cql::string_literal(datacenter), std::min(nodes, kReplicas));
        // A keyspace with tablets may restrict the replication factor, and keeps a node from being decommissioned.
        text += topology->tablets ? "} AND tablets = {'enabled': false}" : "}";
        AWAIT_OK(run_ddl(std::move(text), "ALL KEYSPACES"));
    }
    // Each process leaves the tombstone of its heartbeat. Three hours are the servers' window for hints.
    AWAIT_OK(run_ddl(fmt::format("CREATE TABLE IF NOT EXISTS {} (part text, item text, value text, PRIMARY KEY (part, "
                                 "item)) WITH gc_grace_seconds = 10800",
                                 name_),
                     "KEYSPACE " + keyspace));
    co_await schema::await_agreement(session_.get(), cluster_.topology());
    const auto& clock = Shard::here().clock();
    AWAIT_OK(cluster_.schema_as_of(clock.now(), Deadline::in(clock, kRequestTimeout)));
    co_return ok();
}

}  // namespace penumbra::control
