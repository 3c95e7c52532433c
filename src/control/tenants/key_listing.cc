#include "control/tenants/key_listing.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "control/tenants/key_pager.h"
#include "cql/types/token.h"
#include "runtime/shard.h"
#include "sync/throttle/page_size.h"

namespace penumbra::control {

Task<Result<ListedKeys>> list_partition_keys(cluster::Session* session, KeyQuestion question, Deadline by) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not known yet");
    ListedKeys listed;
    const auto* table = schema->table(question.keyspace, question.table);
    if (!table) co_return listed;
    const auto columns = table->partition_key();
    cluster::QueryOptions options;
    options.by = by;
    options.paging_state = std::move(question.paging_state);
    KeyPager pager(*session, fmt::format("SELECT DISTINCT {} FROM {}", partition_key_names(*table), table->cql_name()),
                   std::move(options));
    const auto limit = static_cast<std::size_t>(question.limit);
    const auto enough_at = Shard::here().now() + Seconds(1);
    // A page without keys is one of ScyllaDB's in a run of tombstones. The caller decides how long that may go on.
    for (bool goes_on = true; goes_on;) {
        AWAIT_VALUE(const auto rows, pager.next(limit - listed.keys.size()));
        if (!rows.empty() && rows.columns().size() < columns.size())
            co_return fail(Errc::malformed, "the node returned fewer partition key columns than expected");
        for (const auto row : rows) {
            auto& key = listed.keys.emplace_back();
            for (std::size_t i = 0; i < columns.size(); ++i) key.push_back(copy_of(row[i].bytes()));
        }
        // Large rows can make the pages so small that the deadline would come first.
        goes_on = !rows.empty() && !pager.paging_state().empty() && listed.keys.size() < limit &&
                  Shard::here().now() < enough_at;
    }
    listed.paging_state = pager.paging_state();
    if (listed.keys.empty()) co_return listed;
    const std::vector<BytesView> last(listed.keys.back().begin(), listed.keys.back().end());
    Bytes partition;
    CO_TRY(cql::append_partition_key(last, partition));
    listed.ring_share = static_cast<double>(cql::murmur3_token(partition).value()) / 0x1p64 + 0.5;
    co_return listed;
}

Task<Result<PartitionSize>> measure_partition(cluster::Session* session, std::string keyspace, std::string name,
                                              ListedKeys::Key key, Deadline by) {
    constexpr std::size_t kSampleRows = 20;
    const auto schema = session->schema();
    const auto* table = schema ? schema->table(keyspace, name) : nullptr;
    PartitionSize size;
    if (!table) co_return size;
    const auto where = " WHERE " + partition_key_condition(*table);
    const std::vector<cql::Cell> values(key.begin(), key.end());
    cluster::QueryOptions options;
    options.by = by;
    auto text = fmt::format("SELECT * FROM {}{} LIMIT {}", table->cql_name(), where, kSampleRows);
    sync::PageSize page_size(kSampleRows);
    do {
        options.page_size = page_size.rows();
        AWAIT_VALUE(const auto rows, session->execute(text, values, options));
        page_size.came(rows.size(), rows.byte_count());
        size.rows += rows.size();
        for (const auto row : rows) {
            for (std::size_t i = 0; i < rows.columns().size(); ++i)
                size.bytes += row[i].has_value() ? row[i].bytes().size() : 0;
        }
        options.paging_state = rows.paging_state().value_or(Bytes());
    } while (!options.paging_state.empty());
    if (size.rows < kSampleRows) co_return size;

    // A server counts page by page, and Cassandra loads the values of each row.
    constexpr std::uint64_t kCountedBytes = 16U << 20U;
    options.page_size = static_cast<std::int32_t>(
        std::clamp<std::uint64_t>(kCountedBytes * kSampleRows / std::max<std::uint64_t>(size.bytes, 1), 1, 5000));
    text = fmt::format("SELECT count(*) FROM {}{}", table->cql_name(), where);
    const auto counted = co_await session->execute(text, values, options);
    size.is_lower_bound = !counted || counted.value().empty() || counted.value().cell(0, 0).bytes().size() != 8;
    if (size.is_lower_bound) co_return size;
    size.rows = load_be<std::uint64_t>(counted.value().cell(0, 0).bytes().data());
    size.bytes = size.bytes * size.rows / kSampleRows;
    co_return size;
}

}  // namespace penumbra::control
