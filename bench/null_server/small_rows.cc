#include "null_server/small_rows.h"

#include <algorithm>
#include <utility>

#include "cql/protocol/notation.h"
#include "cql/types/scalars.h"
#include "cql/types/type.h"

namespace penumbra::bench {

namespace {

constexpr std::int64_t kFirstWritten = 1'700'000'000'000'000;
constexpr std::int32_t kTtl = 30 * 24 * 3600;

}  // namespace

const std::vector<SmallRows::Column>& SmallRows::columns() {
    using enum cql::ColumnKind;
    static const std::vector<Column> columns{
        {"id", partition_key, cql::TypeKind::bigint}, {"place", clustering, cql::TypeKind::int_},
        {"amount", regular, cql::TypeKind::int_},     {"city", regular, cql::TypeKind::text},
        {"price", regular, cql::TypeKind::double_},   {"seen", regular, cql::TypeKind::timestamp},
        {"total", regular, cql::TypeKind::bigint},
    };
    return columns;
}

cql::TypeKind SmallRows::type_of(std::string_view column) {
    const auto found = std::ranges::find(columns(), column, &Column::name);
    return found == columns().end() ? cql::TypeKind::int_ : found->type;
}

SmallRows::SmallRows(std::string keyspace, std::size_t rows, std::size_t rows_in_partition)
    : keyspace_(std::move(keyspace)) {
    std::vector<std::pair<cql::Token, std::int64_t>> partitions;
    for (std::size_t id = 0; id < rows / rows_in_partition; ++id) {
        const auto number = static_cast<std::int64_t>(id);
        partitions.emplace_back(cql::murmur3_token(cql::encode_bigint(number)), number);
    }
    std::ranges::sort(partitions);
    Writer out(cells_);
    const auto timed = [&](const Bytes& value, std::int64_t written) {
        cql::write_value(out, cql::CellView(value));
        cql::write_value(out, cql::CellView(cql::encode_bigint(written)));
        cql::write_value(out, cql::CellView(cql::encode_int(kTtl)));
    };
    for (const auto& [token, id] : partitions) {
        for (std::size_t place = 0; place < rows_in_partition; ++place) {
            begins_.push_back(cells_.size());
            tokens_.push_back(token);
            const auto number = id * static_cast<std::int64_t>(rows_in_partition) + static_cast<std::int64_t>(place);
            const auto written = kFirstWritten + number;
            cql::write_value(out, cql::CellView(cql::encode_bigint(id)));
            cql::write_value(out, cql::CellView(cql::encode_int(static_cast<std::int32_t>(place))));
            timed(cql::encode_int(static_cast<std::int32_t>(number % 1000)), written);
            timed(cql::encode_text("city " + std::to_string(number % 10'000)), written);
            timed(cql::encode_double(static_cast<double>(number) / 100), written);
            timed(cql::encode_bigint(kFirstWritten / 1000 + number), written);
            timed(cql::encode_bigint(number * 7), written);
        }
    }
    begins_.push_back(cells_.size());
}

std::optional<SmallRows::Scan> SmallRows::scan_of(std::string_view text) {
    const bool only_keys = text.starts_with("SELECT DISTINCT ");
    const bool has_times = text.starts_with("SELECT ") && text.find("WRITETIME(") != text.npos;
    if ((!only_keys && !has_times) || text.find(kTable) == text.npos) return std::nullopt;
    const auto where = text.find(" WHERE ");
    if (where == text.npos) return Scan{.only_keys = only_keys};
    const auto conditions = text.substr(where);
    if (!conditions.starts_with(" WHERE token(")) return std::nullopt;
    return Scan{conditions.find(" > ?") != text.npos, conditions.find(" <= ?") != text.npos, only_keys};
}

cql::RowsMetadata SmallRows::metadata(Scan scan) const {
    static const std::string times = "writetime(…)", ttls = "ttl(…)";
    cql::RowsMetadata metadata;
    metadata.flags = cql::metadata_flag::kGlobalTable;
    metadata.global = {keyspace_, kTable};
    for (const auto& column : columns()) {
        metadata.columns.push_back({keyspace_, kTable, column.name, cql::scalar(column.type)});
        if (scan.only_keys) break;
        if (column.kind != cql::ColumnKind::regular) continue;
        metadata.columns.push_back({keyspace_, kTable, times, cql::scalar(cql::TypeKind::bigint)});
        metadata.columns.push_back({keyspace_, kTable, ttls, cql::scalar(cql::TypeKind::int_)});
    }
    metadata.column_count = static_cast<std::int32_t>(metadata.columns.size());
    return metadata;
}

Status SmallRows::answer(Bytes& out, const cql::ResponseHead& head, Scan scan,
                         const cql::ParametersView& parameters) const {
    auto begin = tokens_.begin(), end = tokens_.end();
    std::size_t value = 0;
    const auto bound = [&]() -> Result<cql::Token> {
        TRY(const auto token, cql::decode_bigint(parameters.values.cell(value++).bytes()));
        return cql::Token(token);
    };
    if (scan.from) {
        TRY(const auto token, bound());
        begin = std::ranges::upper_bound(tokens_, token);
    }
    if (scan.to) {
        TRY(const auto token, bound());
        end = std::ranges::upper_bound(tokens_, token);
    }
    auto first = static_cast<std::size_t>(begin - tokens_.begin());
    const auto last = std::max(first, static_cast<std::size_t>(end - tokens_.begin()));
    if (parameters.paging_state && parameters.paging_state->has_value()) {
        TRY(const auto behind, cql::decode_bigint(parameters.paging_state->bytes()));
        first = std::clamp(static_cast<std::size_t>(behind), first, last);
    }
    if (scan.only_keys) return answer_keys(out, head, first, last, parameters);
    const auto count = std::min(last - first, static_cast<std::size_t>(parameters.page_size.value_or(INT32_MAX)));
    auto columns = metadata(scan);
    const auto next = cql::encode_bigint(static_cast<std::int64_t>(first + count));
    if (first + count < last) columns.paging_state = cql::CellView(next);
    if (parameters.has(cql::query_flag::kSkipMetadata)) {
        columns.flags = cql::metadata_flag::kNoMetadata;
        columns.columns.clear();
    }
    const auto cells = BytesView(cells_).subspan(begins_[first], begins_[first + count] - begins_[first]);
    cql::encode_rows(out, head, {std::move(columns), static_cast<std::int32_t>(count), cells});
    return ok();
}

Status SmallRows::answer_keys(Bytes& out, const cql::ResponseHead& head, std::size_t first, std::size_t last,
                              const cql::ParametersView& parameters) const {
    constexpr std::size_t kKeyCellSize = sizeof(std::int32_t) + sizeof(std::int64_t);
    Bytes cells;
    std::int32_t count = 0;
    for (; first < last && count < parameters.page_size.value_or(INT32_MAX); ++count) {
        Writer(cells).raw(BytesView(cells_).subspan(begins_[first], kKeyCellSize));
        first = static_cast<std::size_t>(std::ranges::upper_bound(tokens_, tokens_[first]) - tokens_.begin());
    }
    auto columns = metadata({.only_keys = true});
    const auto next = cql::encode_bigint(static_cast<std::int64_t>(first));
    if (first < last) columns.paging_state = cql::CellView(next);
    cql::encode_rows(out, head, {std::move(columns), count, cells});
    return ok();
}

}  // namespace penumbra::bench
