#include "control/tenants/key_listing.h"

#include <utility>

#include <fmt/format.h>

#include "cql/types/token.h"

namespace penumbra::control {

Task<Result<ListedKeys>> list_partition_keys(cluster::Session* session, KeyQuestion question, Deadline by) {
    const auto schema = session->schema();
    if (!schema) co_return fail(Errc::unavailable, "its schema is not known yet");
    ListedKeys listed;
    const auto* table = schema->table(question.keyspace, question.table);
    if (!table) co_return listed;
    const auto columns = table->partition_key();
    std::string names;
    for (const auto* column : columns) names += (names.empty() ? "" : ", ") + cql::quote_identifier(column->name);
    cluster::QueryOptions options;
    options.by = by;
    options.page_size = question.limit;
    options.paging_state = std::move(question.paging_state);
    const auto text = fmt::format("SELECT DISTINCT {} FROM {}", names, table->cql_name());
    const std::vector<cql::Cell> none;
    AWAIT_VALUE(const auto rows, session->execute(text, none, options));
    if (!rows.empty() && rows.columns().size() < columns.size())
        co_return fail(Errc::malformed, "the node returned fewer partition key columns than expected");
    for (const auto row : rows) {
        auto& key = listed.keys.emplace_back();
        for (std::size_t i = 0; i < columns.size(); ++i) key.push_back(copy_of(row[i].bytes()));
    }
    listed.paging_state = rows.paging_state().value_or(Bytes());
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
    std::string where;
    for (const auto* column : table->partition_key())
        where += fmt::format(" {} {} = ?", where.empty() ? "WHERE" : "AND", cql::quote_identifier(column->name));
    const std::vector<cql::Cell> values(key.begin(), key.end());
    cluster::QueryOptions options;
    options.by = by;
    auto text = fmt::format("SELECT * FROM {}{} LIMIT {}", table->cql_name(), where, kSampleRows);
    AWAIT_VALUE(const auto rows, session->execute(text, values, options));
    size.rows = rows.size();
    for (const auto row : rows) {
        for (std::size_t i = 0; i < rows.columns().size(); ++i)
            size.bytes += row[i].has_value() ? row[i].bytes().size() : 0;
    }
    if (size.rows < kSampleRows) co_return size;

    options.page_size = 5000;  // a server counts page by page
    text = fmt::format("SELECT count(*) FROM {}{}", table->cql_name(), where);
    const auto counted = co_await session->execute(text, values, options);
    size.is_lower_bound = !counted || counted.value().empty() || counted.value().cell(0, 0).bytes().size() != 8;
    if (size.is_lower_bound) co_return size;
    size.rows = load_be<std::uint64_t>(counted.value().cell(0, 0).bytes().data());
    size.bytes = size.bytes * size.rows / kSampleRows;
    co_return size;
}

}  // namespace penumbra::control
