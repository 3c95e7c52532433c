#include "proxy/shadow_reads/read_comparison.h"

#include <algorithm>
#include <compare>
#include <iterator>
#include <vector>

#include "cql/protocol/responses.h"
#include "cql/types/token.h"
#include "cql/types/value.h"

namespace penumbra::proxy {

namespace {

/// Whether the term, or one within it, calls a function of one of these names.
template <std::size_t N>
bool calls(const cql::Term& term, const std::array<std::string_view, N>& names) {
    if (term.is(cql::TermKind::function) && std::ranges::find(names, term.text) != names.end()) return true;
    return std::ranges::any_of(term.elements, [&](const auto& one) { return calls(one, names); });
}

constexpr std::array<std::string_view, 3> kTimes{"writetime", "maxwritetime", "ttl"};
constexpr std::array<std::string_view, 2> kJson{"tojson", "to_json"};

/// The rows of an answer, cell by cell.
struct Answer {
    cql::RowsView rows;
    std::vector<cql::CellView> cells;
    bool ends_here = true;

    explicit Answer(cql::RowsView view)
        : rows(std::move(view)), ends_here((rows.metadata.flags & cql::metadata_flag::kMorePages) == 0) {
        cells.reserve(rows.row_count() * rows.column_count());
        rows.for_each(
            [this](std::span<const cql::CellView> row) { cells.insert(cells.end(), row.begin(), row.end()); });
    }
    const cql::CellView* row(std::size_t n) const { return cells.data() + n * rows.column_count(); }
};

using Columns = std::vector<cql::ColumnSpec>;

const Columns& columns_of(const Answer& one, const Answer& other) {
    return one.rows.metadata.columns.empty() ? other.rows.metadata.columns : one.rows.metadata.columns;
}

bool equal_rows(const Columns& columns, const cql::CellView* one, const cql::CellView* other) {
    for (std::size_t i = 0; i < columns.size(); ++i) {
        if (!cql::equal_values(*columns[i].type, one[i], other[i])) return false;
    }
    return true;
}

bool is_before(const Columns& columns, const cql::CellView* one, const cql::CellView* other) {
    for (std::size_t i = 0; i < columns.size(); ++i) {
        if (one[i].has_value() != other[i].has_value()) return other[i].has_value();
        if (!one[i].has_value()) continue;
        const auto order = cql::compare_values(*columns[i].type, one[i].bytes(), other[i].bytes());
        if (std::is_neq(order)) return std::is_lt(order);
    }
    return false;
}

std::vector<const cql::CellView*> sorted(const Columns& columns, const Answer& answer) {
    std::vector<const cql::CellView*> rows(answer.rows.row_count());
    for (std::size_t i = 0; i < rows.size(); ++i) rows[i] = answer.row(i);
    std::ranges::sort(rows, [&](const auto* a, const auto* b) { return is_before(columns, a, b); });
    return rows;
}

Likeness likeness(bool equal) {
    return equal ? Likeness::equal : Likeness::different;
}

Likeness compare_in_order(const Columns& columns, const Answer& one, const Answer& other) {
    const auto common = std::min(one.rows.row_count(), other.rows.row_count());
    for (std::size_t i = 0; i < common; ++i) {
        if (!equal_rows(columns, one.row(i), other.row(i))) return Likeness::different;
    }
    const auto& shorter = one.rows.row_count() < other.rows.row_count() ? one : other;
    const bool same_length = one.rows.row_count() == other.rows.row_count();
    if (!same_length && shorter.ends_here) return Likeness::different;
    // A ScyllaDB's page may have no rows at all and more to come.
    return common == 0 && !(one.ends_here && other.ends_here) ? Likeness::unknown : Likeness::equal;
}

Likeness compare_as_set(const Columns& columns, const Answer& one, const Answer& other) {
    if (!one.ends_here || !other.ends_here) return Likeness::unknown;
    if (one.rows.row_count() != other.rows.row_count()) return Likeness::different;
    return likeness(std::ranges::equal(sorted(columns, one), sorted(columns, other),
                                       [&](const auto* a, const auto* b) { return equal_rows(columns, a, b); }));
}

}  // namespace

std::optional<NotCompared> why_not_compared(const ReadAsked& asked) {
    const auto& statement = asked.statement;
    const auto selects = [&](const auto& names) {
        return std::ranges::any_of(statement.selectors, [&](const auto& one) { return calls(one.expression, names); });
    };
    if (statement.kind != cql::StatementKind::select || asked.is_system) return NotCompared::system_table;
    if (!statement.complete || statement.mutation_fragments || asked.table == nullptr)
        return NotCompared::not_understood;
    if (asked.table->is_view) return NotCompared::view;
    if (cql::is_serial(asked.consistency)) return NotCompared::serial;
    if (asked.traced) return NotCompared::traced;
    if (asked.later_page) return NotCompared::later_page;
    if (!statement.volatiles.empty()) return NotCompared::changing_value;
    if (selects(kTimes)) return NotCompared::write_time;
    if (statement.select_json || selects(kJson)) return NotCompared::json;
    const auto is_nearest = [](const auto& order) { return order.direction == cql::Ordering::Direction::nearest; };
    if (std::ranges::any_of(statement.order_by, is_nearest)) return NotCompared::nearest;
    if (!asked.table->masked.empty()) return NotCompared::masked;
    if (asked.one_partition) return std::nullopt;
    if (statement.limit) return NotCompared::unordered_limit;
    if (statement.aggregates || !statement.group_by.empty()) return NotCompared::aggregate;
    return std::nullopt;
}

Likeness compare_answers(const cql::FrameView& one, const cql::FrameView& other, RowOrder order) {
    auto left = cql::decode_rows(one), right = cql::decode_rows(other);
    if (!left || !right) return Likeness::unknown;
    const Answer a(std::move(left.value())), b(std::move(right.value()));
    const auto& described = a.rows.metadata.columns;
    const auto& columns = columns_of(a, b);
    if (a.rows.column_count() != b.rows.column_count()) return Likeness::different;
    if (columns.size() != a.rows.column_count()) return Likeness::unknown;
    const bool same_types = described.empty() || b.rows.metadata.columns.empty() ||
                            std::ranges::equal(described, b.rows.metadata.columns, [](const auto& x, const auto& y) {
                                return cql::same_type(*x.type, *y.type);
                            });
    if (!same_types) return Likeness::different;
    return order == RowOrder::shared ? compare_in_order(columns, a, b) : compare_as_set(columns, a, b);
}

std::vector<Bytes> partitions_that_differ(const cql::FrameView& one, const cql::FrameView& other,
                                          const cql::Table& table, std::size_t most) {
    auto left = cql::decode_rows(one), right = cql::decode_rows(other);
    if (!left || !right) return {};
    const Answer a(std::move(left.value())), b(std::move(right.value()));
    const auto& columns = columns_of(a, b);
    if (columns.size() != a.rows.column_count() || columns.size() != b.rows.column_count()) return {};
    std::vector<std::size_t> key;
    for (const auto* column : table.partition_key()) {
        const auto at = std::ranges::find(columns, column->name, &cql::ColumnSpec::name);
        if (at == columns.end()) return {};
        key.push_back(static_cast<std::size_t>(at - columns.begin()));
    }
    const auto here = sorted(columns, a), there = sorted(columns, b);
    std::vector<const cql::CellView*> alone;
    std::ranges::set_symmetric_difference(here, there, std::back_inserter(alone),
                                          [&](const auto* x, const auto* y) { return is_before(columns, x, y); });
    std::vector<Bytes> partitions;
    for (const auto* row : alone) {
        std::vector<BytesView> components;
        for (const auto at : key) {
            if (row[at].has_value()) components.push_back(row[at].bytes());
        }
        Bytes partition;
        if (components.size() != key.size() || !cql::append_partition_key(components, partition)) continue;
        if (std::ranges::find(partitions, partition) == partitions.end()) partitions.push_back(std::move(partition));
        if (partitions.size() == most) break;
    }
    return partitions;
}

}  // namespace penumbra::proxy
