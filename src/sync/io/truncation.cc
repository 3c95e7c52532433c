#include "sync/io/truncation.h"

#include "cql/types/elements.h"
#include "cql/types/scalars.h"

namespace penumbra::sync {

Task<Result<std::optional<std::int64_t>>> last_truncation(SelectOnNode select, bool is_scylla, std::string keyspace,
                                                          std::string table) {
    std::vector<cql::Cell> name{cql::encode_text(keyspace), cql::encode_text(table)};
    AWAIT_VALUE(
        const auto tables,
        select("SELECT id FROM system_schema.tables WHERE keyspace_name = ? AND table_name = ?", std::move(name)));
    if (tables.empty()) co_return std::nullopt;
    CO_TRY(auto id, tables[0].blob("id"));
    if (is_scylla) {
        std::vector<cql::Cell> values{std::move(id)};
        AWAIT_VALUE(const auto rows, select("SELECT truncated_at FROM system.truncated WHERE table_uuid = ? LIMIT 1",
                                            std::move(values)));
        if (rows.empty() || !rows[0]["truncated_at"].has_value()) co_return std::nullopt;
        auto at = cql::decode_bigint(rows[0]["truncated_at"].bytes());
        CO_TRY(const auto millis, std::move(at));
        co_return millis;
    }
    AWAIT_VALUE(const auto rows,
                select("SELECT truncated_at FROM system.local WHERE key = 'local'", std::vector<cql::Cell>()));
    if (rows.empty() || !rows[0]["truncated_at"].has_value()) co_return std::nullopt;
    CO_TRY(const auto entry, cql::map_entry(*rows.columns()[0].type, rows[0]["truncated_at"].bytes(), id));
    // A position in the commit log, and then the time.
    if (!entry.has_value() || entry.bytes().size() < 8) co_return std::nullopt;
    CO_TRY(const auto millis, cql::decode_bigint(entry.bytes().last(8)));
    co_return millis;
}

}  // namespace penumbra::sync
