#include "proxy/plan/key_only_insert.h"

#include <algorithm>

#include <boost/container/small_vector.hpp>

#include "cql/types/scalars.h"
#include "cql/types/type.h"

namespace penumbra::proxy {

std::shared_ptr<const std::string> key_only_insert(const cql::Statement& statement, const cql::Table& table,
                                                   const PlanPart& part) {
    const bool is_key_only = statement.kind == cql::StatementKind::insert && !statement.json &&
                             statement.row_understood && !part.key.empty() &&
                             part.clustering.size() == table.clustering().size() &&
                             statement.assignments.size() == part.key.size() + part.clustering.size();
    if (!is_key_only || (statement.with.ttl && !part.ttl)) return nullptr;
    std::string text;
    text.append("INSERT INTO ").append(cql::quote_identifier(part.keyspace)).append(".");
    text.append(cql::quote_identifier(part.table)).append(" (");
    std::string markers;
    for (const auto& columns : {table.partition_key(), table.clustering()}) {
        for (const auto* column : columns) {
            text.append(markers.empty() ? "" : ", ").append(cql::quote_identifier(column->name));
            markers.append(markers.empty() ? "?" : ", ?");
        }
    }
    text.append(") VALUES (").append(markers).append(")");
    if (part.ttl) text.append(" USING TTL ?");
    return std::make_shared<const std::string>(std::move(text));
}

bool append_key_only_row(sync::Acceptance accepted, const PlanPart& part, const cql::ValuesView& values,
                         std::int64_t timestamp, Bytes& out) {
    boost::container::small_vector<cql::CellView, 8> cells;
    const auto bind = [&](const ValueSource& source) {
        const auto value = source.in(values);
        if (value) cells.emplace_back(*value);
        return value.has_value();
    };
    const bool binds_row = std::ranges::all_of(part.key, bind) && std::ranges::all_of(part.clustering, bind);
    if (!binds_row || (part.ttl && !bind(*part.ttl))) return false;
    return append_row_statement(accepted, part, values, *part.key_only, cells, timestamp, out);
}

bool append_row_statement(sync::Acceptance accepted, const PlanPart& part, const cql::ValuesView& values,
                          std::string_view text, std::span<const cql::CellView> cells, std::int64_t timestamp,
                          Bytes& out) {
    const auto before = out.size();
    sync::OwedStatementWriter writer(out, accepted, {}, sync::AddsToLists::no);
    writer.close_prepared();
    writer.begin_row(part.keyspace, part.table);
    if (!append_partition_key(part, values, out)) {
        out.resize(before);
        return false;
    }
    writer.end_row(clustering_key(part, values));
    writer.close_rows();
    cql::Parameters parameters;
    parameters.consistency = cql::Consistency::local_quorum;
    parameters.values = cells;
    parameters.timestamp = timestamp;
    cql::encode_query(out, {}, text, parameters);
    return true;
}

std::optional<sync::OwedResync> key_only_order(const PlanPart& part, const cql::ValuesView& values,
                                               std::optional<cql::Consistency> first_read, std::int64_t now_seconds) {
    auto ttl = part.default_ttl.value_or(0);
    if (const auto& given = part.ttl) {
        const auto bound = given->in(values);
        const auto seconds = bound ? cql::decode_int(*bound) : Result<std::int32_t>(0);
        ttl = seconds ? seconds.value() : 0;
    }
    if (ttl <= 0) return std::nullopt;
    sync::OwedResync order{part.keyspace, part.table};
    if (!append_partition_key(part, values, order.partition_key)) return std::nullopt;
    const auto row = clustering_key(part, values);
    if (row.size() != part.clustering.size()) return std::nullopt;
    order.first_read = first_read;
    for (const auto column : row) order.clustering.emplace_back(column.begin(), column.end());
    order.expires = now_seconds + ttl;
    return order;
}

}  // namespace penumbra::proxy
