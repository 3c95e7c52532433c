#include "sync/rows/probe_queries.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/types/elements.h"

namespace penumbra::sync {

namespace {

using Positions = std::span<const std::size_t>;

/// Whether the keys have the same partition, and the same first `columns` clustering values.
bool shares_prefix(const RowKey& a, const RowKey& b, std::size_t columns) {
    return a.partition == b.partition &&
           std::ranges::equal(a.clustering | std::views::take(columns), b.clustering | std::views::take(columns));
}

/// It includes the row's marker.
std::size_t cell_count(const TableShape& shape, const RowImage& row) {
    auto count = 1 + row.cells.size();
    for (const auto& list : row.wholes)
        count += cql::element_count(*shape.column(list.column).type, list.value).value_or(0);
    return count;
}

class ProbePlanner {
  public:
    ProbePlanner(const TableShape& shape, std::span<const RowRef> page, bool reads_statics)
        : shape_(shape), page_(page), reads_statics_(reads_statics) {
        std::vector<std::string> names;
        for (const auto& column : shape.partition_key()) names.push_back(cql::quote_identifier(column.name));
        select_ =
            reads_statics ? fmt::format("SELECT DISTINCT {}", fmt::join(names, ", ")) : "SELECT " + shape.key_names();
        for (std::size_t i = 0; i < shape.columns().size(); ++i) {
            const auto& column = shape.column(i);
            if (!column.type->is_multi_cell() || (column.kind == cql::ColumnKind::static_) != reads_statics) continue;
            columns_.push_back(i);
            select_ += ", " + shape.quoted(i);
        }
        // Cassandra skips the old tombstones of a column that a read does not name. A deleted cell would keep its row.
        for (std::size_t i = 0; i < shape.columns().size() && !reads_statics; ++i) {
            const auto& column = shape.column(i);
            if (column.kind == cql::ColumnKind::regular && !column.type->is_multi_cell())
                select_ += fmt::format(", TTL({})", shape.quoted(i));
        }
    }

    /// The rows share the partition and `depth - 1` clustering values, unless `depth` is 0.
    void plan(Positions rows, std::size_t depth) {
        if (rows.empty()) return;
        const auto& clustering = shape_.clustering();
        if (reads_statics_ || clustering.empty()) return add(rows, 0);
        // Tuples compare by value, so they describe a run of rows only where the remaining columns have one order.
        const auto has_last_order = [&](const auto& column) {
            return column.descending == clustering.back().descending;
        };
        if (depth > 0 && std::ranges::all_of(clustering | std::views::drop(depth - 1), has_last_order))
            return add(rows, clustering.size());
        if (shares_prefix(key(rows.front()), key(rows.back()), depth)) return plan(rows, depth + 1);
        // The first and the last group may have further rows. The groups in between are whole.
        const auto cut_group = [&](std::size_t edge, std::size_t neighbour) -> std::ptrdiff_t {
            if (neighbour < page_.size() && !shares_prefix(key(edge), key(neighbour), depth)) return 0;
            return std::ranges::count_if(rows, [&](auto row) { return shares_prefix(key(row), key(edge), depth); });
        };
        const auto head = cut_group(rows.front(), rows.front() == 0 ? page_.size() : rows.front() - 1);
        const auto tail = cut_group(rows.back(), rows.back() + 1);
        plan(rows.first(head), depth + 1);
        if (head + tail < std::ssize(rows)) add(rows.subspan(head, rows.size() - head - tail), depth);
        plan(rows.last(tail), depth + 1);
    }

    std::vector<ProbeQuery> queries;

  private:
    const RowKey& key(std::size_t row) const { return *page_[row].key; }

    /// The bounds name `width` clustering columns. They are tuples, because Cassandra would answer `c = ?` from an
    /// index. A read of an index deletes the entries that look expired.
    void add(Positions rows, std::size_t width) {
        const auto &first = key(rows.front()), &last = key(rows.back());
        const TokenRange tokens{TokenRange::of(first.token).start, last.token};
        ProbeQuery query{select_ + shape_.from_range(tokens), shape_.range_values(tokens), rows, reads_statics_,
                         columns_};
        if (width > 0) {
            std::vector<std::string> names;
            names.reserve(width);
            for (std::size_t i = 0; i < width; ++i) names.push_back(cql::quote_identifier(shape_.clustering()[i].name));
            const std::vector<std::string_view> markers(width, "?");
            const auto columns = fmt::to_string(fmt::join(names, ", "));
            query.text += fmt::format(" AND ({0}) >= ({1}) AND ({0}) <= ({1})", columns, fmt::join(markers, ", "));
            const bool descends = shape_.clustering()[width - 1].descending;
            for (const auto* bound : {descends ? &last : &first, descends ? &first : &last})
                query.values.append_range(bound->clustering | std::views::take(width));
        }
        query.text += fmt::format(" LIMIT {}{}", kMaxProbeRows, width > 0 ? " ALLOW FILTERING" : "");
        queries.push_back(std::move(query));
    }

    const TableShape& shape_;
    const std::span<const RowRef> page_;
    const bool reads_statics_;
    std::string select_;
    std::vector<std::size_t> columns_;
};

}  // namespace

std::vector<ProbeQuery> plan_probes(const TableShape& shape, std::span<const RowRef> page, Positions wanted,
                                    Expired expired) {
    // A request costs a server about as much as this many rows.
    constexpr std::size_t kLongestGap = 32;
    // Cassandra logs a warning for a read of over 1,000 tombstones.
    constexpr std::size_t kMostTombstones = 900;
    if (wanted.empty()) return {};
    ProbePlanner planner(shape, page, page[wanted.front()].key->is_static);
    while (!wanted.empty()) {
        std::size_t count = 1;
        for (auto cells = cell_count(shape, *page[wanted.front()].image); count < wanted.size(); ++count) {
            if (wanted[count] - wanted[count - 1] > kLongestGap) break;
            if (expired == Expired::purged) continue;
            for (auto row = wanted[count - 1] + 1; row <= wanted[count]; ++row)
                cells += cell_count(shape, *page[row].image);
            if (cells > kMostTombstones) break;
        }
        planner.plan(wanted.first(count), 0);
        wanted = wanted.subspan(count);
    }
    return std::move(planner.queries);
}

}  // namespace penumbra::sync
