#include "sync/rows/row_fragments.h"

#include <algorithm>
#include <compare>
#include <exception>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <tuple>
#include <utility>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "cql/types/value.h"

namespace penumbra::sync {

namespace {

using FragmentCell = RowFragments::Cell;

struct ElementOrder {
    const cql::DataType* type;
    bool operator()(const Bytes& a, const Bytes& b) const { return std::is_lt(cql::compare_values(*type, a, b)); }
};
using NewestCells = std::map<Bytes, const FragmentCell*, ElementOrder>;

/// "2023-06-30 11:00:48z"
Result<std::int64_t> fragment_seconds(std::string_view text) {
    if (!text.ends_with('z')) return fail(Errc::malformed, "an expiry has no zone");
    TRY(const auto stamp, cql::from_text(*cql::scalar(cql::TypeKind::timestamp), text.substr(0, text.size() - 1)));
    TRY(const auto millis, cql::decode_bigint(stamp));
    return millis / 1000;
}

Result<std::vector<FragmentCell>> fragment_cells(const boost::json::value& column) {
    std::vector<FragmentCell> cells;
    for (const auto& one : column.at("cells").as_array()) {
        const auto& value = one.at("value").as_object();
        auto& cell = cells.emplace_back();
        cell.key = std::string(one.at("key").as_string());
        cell.is_live = value.at("is_live").as_bool();
        cell.written = value.at("timestamp").as_int64();
        if (!value.contains("ttl") && !value.contains("expiry")) continue;
        TRY(cell.expires, fragment_seconds(std::string(value.at("expiry").as_string())));
    }
    return cells;
}

/// Nothing for a type that the server prints with a loss, such as a float, or ambiguously, such as a tuple.
std::optional<Bytes> fragment_key(const cql::DataType& type, const std::string& text) {
    using Kind = cql::TypeKind;
    if (type.kind == Kind::text || type.kind == Kind::ascii) return copy_of(bytes_of(text));
    if (!type.elements.empty() || type.kind == Kind::float_ || type.kind == Kind::double_) return std::nullopt;
    auto key = type.kind == Kind::blob ? from_hex(text) : cql::from_text(type, text);
    return key ? std::optional(std::move(key).value()) : std::nullopt;
}

/// At one write time a deletion wins, and then the later expiry (compare_atomic_cell_for_merge).
bool supersedes(const FragmentCell& a, const FragmentCell& b) {
    return std::tuple(a.written, !a.is_live, a.expires) > std::tuple(b.written, !b.is_live, b.expires);
}

/// Merges the fragments by element. Nothing if they do not identify their elements.
std::optional<NewestCells> newest_cells(const cql::DataType& type, const RowFragments::Versions& versions) {
    static const auto kListKey = cql::scalar(cql::TypeKind::timeuuid);
    static const auto kFieldKey = cql::scalar(cql::TypeKind::smallint);
    const bool is_udt = type.kind == cql::TypeKind::udt;
    const auto& key_type = is_udt ? kFieldKey : type.kind == cql::TypeKind::list ? kListKey : type.elements[0];
    NewestCells newest(ElementOrder{key_type.get()});
    for (const auto& cells : versions) {
        // The field of a UDT has no key, so only a fragment with all fields shows which is which.
        if (is_udt && !cells.empty() && cells.size() != type.elements.size()) return std::nullopt;
        for (std::size_t i = 0; i < cells.size(); ++i) {
            auto key = fragment_key(*key_type, is_udt ? std::to_string(i) : cells[i].key);
            if (!key) return std::nullopt;
            auto& known = newest[std::move(*key)];
            if (known == nullptr || supersedes(cells[i], *known)) known = &cells[i];
        }
    }
    return newest;
}

/// A cell of the newest write, if that write has set all `count` elements. Null otherwise.
const FragmentCell* common_cell(const RowFragments::Versions& versions, std::size_t count) {
    const FragmentCell* newest = nullptr;
    for (const auto& cells : versions) {
        for (const auto& cell : cells) {
            if (newest == nullptr || supersedes(cell, *newest)) newest = &cell;
        }
    }
    if (newest == nullptr || !newest->is_live) return nullptr;
    const auto is_alike = [&](const FragmentCell& cell) {
        return cell.written == newest->written && cell.expires == newest->expires;
    };
    const auto has_all = [&](const auto& cells) {
        return std::cmp_equal(std::ranges::count_if(cells, is_alike), count);
    };
    return std::ranges::any_of(versions, has_all) ? newest : nullptr;
}

bool date_column(const cql::DataType& type, const RowFragments::Versions& versions, std::span<CellImage> elements,
                 std::span<const CellImage> later, std::int64_t now_seconds) {
    const auto newest = newest_cells(type, versions);
    const auto* common = !newest && std::ranges::equal(elements, later) ? common_cell(versions, later.size()) : nullptr;
    std::map<Bytes, const Bytes*> later_values;
    for (const auto& element : later) later_values.emplace(element.element, &element.value);
    bool are_all_dated = true;
    for (auto& element : elements) {
        if (!lacks_times(element)) continue;
        if (const auto again = later_values.find(element.element);
            again == later_values.end() || *again->second != element.value) {
            element.expires = now_seconds;
            continue;
        }
        const auto* cell = newest && newest->contains(element.element) ? newest->at(element.element) : common;
        if (cell == nullptr || !cell->is_live) {
            are_all_dated = false;
            continue;
        }
        element.written = cell->written;
        element.expires = cell->expires;
    }
    return are_all_dated;
}

}  // namespace

FragmentQuery plan_fragment_query(const TableShape& shape, std::span<const RowKey* const> keys,
                                  std::string_view source) {
    const auto [least, greatest] = std::ranges::minmax(keys, [&](const RowKey* a, const RowKey* b) {
        return std::is_lt(shape.compare({{}, {}, false, a->clustering}, {{}, {}, false, b->clustering}));
    });
    const auto& first = *least;
    std::string clustering;
    std::string markers;
    for (const auto& column : shape.clustering()) {
        clustering += ", " + cql::quote_identifier(column.name);
        markers += ", ?";
    }
    // A filter on the clustering columns would read the whole partition.
    const auto bound = [&](std::string_view relation, std::string_view beyond_all_sources) {
        return fmt::format(" AND (mutation_source, partition_region{}) {} SCYLLA_CLUSTERING_BOUND ({}, {}{})",
                           first.is_static ? "" : clustering, relation, source.empty() ? beyond_all_sources : "?",
                           first.is_static ? kStaticRegion : kClusteredRegion, first.is_static ? "" : markers);
    };
    FragmentQuery query;
    std::string partition;
    std::string where;
    for (std::size_t i = 0; i < shape.partition_key().size(); ++i) {
        std::set<cql::Cell> values;
        for (const auto* key : keys) values.insert(shape.key_values(key->partition, {}).at(i));
        const auto name = cql::quote_identifier(shape.partition_key()[i].name);
        const std::vector<std::string_view> list(values.size(), "?");
        partition += ", " + name;
        where += fmt::format(" {} {} {}", i == 0 ? "WHERE" : "AND", name,
                             list.size() == 1 ? "= ?" : fmt::format("IN ({})", fmt::join(list, ", ")));
        query.values.insert(query.values.end(), values.begin(), values.end());
    }
    query.text =
        fmt::format("SELECT partition_region{}, metadata{} FROM MUTATION_FRAGMENTS({}){}{}{} LIMIT {}", clustering,
                    partition, shape.cql_name(), where, bound(">=", "'!'"), bound("<=", "'~'"), kMaxFragments);
    for (const auto* key : {least, greatest}) {
        if (!source.empty()) query.values.emplace_back(copy_of(bytes_of(source)));
        query.values.append_range(key->clustering);
    }
    return query;
}

FragmentQuery plan_source_query(const TableShape& shape, const RowKey& key, std::string_view after) {
    FragmentQuery query{
        fmt::format("SELECT mutation_source FROM MUTATION_FRAGMENTS({}){} AND mutation_source > ? LIMIT 1",
                    shape.cql_name(), shape.where(true)),
        shape.key_values(key.partition, {})};
    query.values.emplace_back(copy_of(bytes_of(after)));
    return query;
}

Status RowFragments::add(const TableShape& shape, bool is_static, std::string_view metadata) {
    try {
        const auto document = boost::json::parse(std::string(metadata));
        // A range tombstone has no columns.
        const auto* columns = is_static ? &document : document.as_object().if_contains("columns");
        for (std::size_t i = 0; columns != nullptr && i < shape.columns().size(); ++i) {
            const auto* column = columns->as_object().if_contains(shape.column(i).name);
            if (column == nullptr || !shape.column(i).type->is_multi_cell()) continue;
            TRY(auto cells, fragment_cells(*column));
            columns_[i].push_back(std::move(cells));
        }
        // The fragment of a range tombstone may be the end of a range before the row.
        for (const auto* name : {"tombstone", "marker"}) {
            const auto* part = is_static || columns == nullptr ? nullptr : document.as_object().if_contains(name);
            if (part == nullptr || part->as_object().empty()) continue;
            Cell cell{.is_live = std::string_view(name) == "marker", .written = part->at("timestamp").as_int64()};
            if (const auto* expiry = part->as_object().if_contains("expiry")) {
                TRY(cell.expires, fragment_seconds(std::string(expiry->as_string())));
            }
            if (!marker_ || supersedes(cell, *marker_)) marker_ = cell;
        }
        return ok();
    } catch (const std::exception& error) {
        return fail(Errc::malformed, fmt::format("the format of its fragments is unknown: {}", error.what()));
    }
}

std::optional<std::int64_t> RowFragments::marker_expiry() const {
    return marker_ && marker_->is_live ? std::optional(marker_->expires) : std::nullopt;
}

const RowFragments::Versions& RowFragments::versions_of(std::size_t column) const {
    static const Versions kNone;
    const auto found = columns_.find(column);
    return found == columns_.end() ? kNone : found->second;
}

bool RowFragments::date_elements(const TableShape& shape, RowImage& row, const RowImage& later,
                                 std::int64_t now_seconds) const {
    bool are_all_dated = true;
    for (auto next = row.cells.begin(); next != row.cells.end();) {
        const auto column = next->column;
        const auto cells = std::ranges::equal_range(row.cells, column, {}, &CellImage::column);
        next = cells.end();
        if (std::ranges::none_of(cells, lacks_times)) continue;
        const auto again = std::ranges::equal_range(later.cells, column, {}, &CellImage::column);
        are_all_dated &= date_column(*shape.column(column).type, versions_of(column), {cells.begin(), cells.end()},
                                     {again.begin(), again.end()}, now_seconds);
    }
    return are_all_dated;
}

bool RowFragments::date_list(const TableShape& shape, WholeImage& list, std::int64_t now_seconds) const {
    constexpr std::int64_t kClockError = 5;
    const auto& type = *shape.column(list.column).type;
    const auto count = cql::element_count(type, list.value);
    const auto newest = newest_cells(type, versions_of(list.column));
    if (!count || count.value() == 0 || !newest) return false;
    std::vector<WholeImage::Times> times;
    for (const auto& [key, cell] : *newest) {
        if (cell->is_live && (cell->expires == 0 || cell->expires > now_seconds - kClockError))
            times.push_back({cell->written, cell->expires});
    }
    if (times.size() > count.value()) {
        // A tombstone of the list, row or partition hides the surplus, which is therefore the oldest. An element that
        // is about to expire could be a surplus too.
        const auto may_be_expired = [&](const auto& one) {
            return one.expires != 0 && one.expires <= now_seconds + kClockError;
        };
        if (std::ranges::any_of(times, may_be_expired)) return false;
        auto by_age = times;
        std::ranges::sort(by_age, std::greater(), &WholeImage::Times::written);
        std::erase_if(times, [&](const auto& one) { return one.written < by_age[count.value() - 1].written; });
    }
    if (times.size() != count.value()) return false;
    list.times = std::move(times);
    return true;
}

}  // namespace penumbra::sync
