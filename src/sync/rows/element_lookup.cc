#include "sync/rows/element_lookup.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <set>

#include <fmt/format.h>

#include "cql/types/scalars.h"

namespace penumbra::sync {

namespace {

/// The value is read again, because it may have changed together with its time. An element of a set has no value.
bool has_element_value(const TableShape& shape, std::size_t column) {
    return shape.column(column).type->kind != cql::TypeKind::set;
}

/// How many parts two keys share from the start. The first part is the partition.
std::size_t shared_parts(const RowKey& a, const RowKey& b) {
    if (a.partition != b.partition) return 0;
    const auto end = std::ranges::mismatch(a.clustering, b.clustering).in1;
    return 1 + static_cast<std::size_t>(end - a.clustering.begin());
}

/// How many of the first go into one SELECT. The server evaluates each selector for each row without yielding.
std::size_t lookup_size(const TableShape& shape, std::span<const RowElements> wanted) {
    constexpr std::size_t kMaxElements = 256, kMaxElementBytes = 64 << 10, kMaxEvaluations = 65'536;
    const auto& first = *wanted.front().key;
    std::set<std::pair<std::size_t, Bytes>> named;
    std::size_t count = 0;
    for (std::size_t bytes = 0, rows = 0; count < wanted.size(); ++count) {
        const auto& next = wanted[count];
        rows += count > 0 && wanted[count - 1].key == next.key ? 0 : 1;
        for (const auto& one : next.elements)
            bytes += named.emplace(one.column, one.element).second ? one.element.size() : 0;
        const bool is_full =
            named.size() > kMaxElements || bytes > kMaxElementBytes || named.size() * rows > kMaxEvaluations;
        if (count > 0 && (is_full || (shape.tenants_are_partitions() && next.key->partition != first.partition))) break;
    }
    if (!first.is_static || wanted[count - 1].key->partition != first.partition) return count;
    // A SELECT by clustering columns shows the statics only with a row.
    return static_cast<std::size_t>(std::ranges::count(wanted.first(count), &first, &RowElements::key));
}

}  // namespace

void add_elements(const RowKey& key, RowImage& row, std::vector<RowElements>& out) {
    constexpr std::size_t kMaxTogether = 64;
    for (std::span<CellImage> left(row.cells); !left.empty();) {
        const auto column = std::ranges::equal_range(left, left.front().column, {}, &CellImage::column);
        const auto some = left.first(std::min(column.size(), kMaxTogether));
        if (some.front().is_element) out.push_back({&key, some});
        left = left.subspan(some.size());
    }
}

std::vector<ElementLookup> ElementLookup::plan(const TableShape& shape, std::span<const RowElements> wanted) {
    std::vector<ElementLookup> lookups;
    while (!wanted.empty()) {
        const auto count = lookup_size(shape, wanted);
        lookups.push_back(ElementLookup(shape, wanted.first(count)));
        wanted = wanted.subspan(count);
    }
    return lookups;
}

ElementLookup::ElementLookup(const TableShape& shape, std::span<const RowElements> wanted)
    : shape_(&shape),
      wanted_(wanted.begin(), wanted.end()),
      shared_parts_(shared_parts(*wanted.front().key, *wanted.back().key)),
      is_one_row_(*wanted.front().key == *wanted.back().key),
      rows_left_(2 * wanted.size() + 16),  // some rows in between have no elements, or are of other tenants
      column_count_(shape.partition_key().size() + shape.clustering().size()) {
    text_ = "SELECT " + shape.key_names() + select_elements();
    text_ += select_rows();
}

std::string ElementLookup::select_elements() {
    std::map<std::size_t, std::set<Bytes>> by_column;
    for (const auto& one : wanted_) {
        for (const auto& element : one.elements) by_column[element.column].insert(element.element);
    }
    std::string text;
    for (const auto& [column, elements] : by_column) {
        const auto& type = *shape_->column(column).type;
        const bool is_udt = type.kind == cql::TypeKind::udt;
        const bool has_value = has_element_value(*shape_, column);
        // Markers come in powers of two, so that the server prepares few texts for a table.
        const auto count = is_udt ? type.field_names.size() : std::bit_ceil(elements.size());
        auto next = elements.begin();
        for (std::size_t i = 0; i < count; ++i) {
            const auto element = is_udt                   ? cql::encode_smallint(static_cast<std::int16_t>(i))
                                 : next == elements.end() ? *elements.begin()
                                                          : *next++;
            const auto name =
                shape_->quoted(column) + (is_udt ? "." + cql::quote_identifier(type.field_names[i]) : "[?]");
            text += fmt::format(", WRITETIME({0}), TTL({0}){1}", name, has_value ? ", " + name : "");
            const std::size_t selectors = has_value ? 3 : 2;
            if (!is_udt) values_.insert(values_.end(), selectors, cql::Cell(element));
            columns_.try_emplace({column, element}, column_count_);
            column_count_ += selectors;
        }
    }
    return text;
}

std::string ElementLookup::select_rows() {
    const auto& first = *wanted_.front().key;
    const auto& last = *wanted_.back().key;
    const auto bind = [this](std::vector<cql::Cell> values) { std::ranges::move(values, std::back_inserter(values_)); };
    if (shared_parts_ == 0) {
        const TokenRange tokens{TokenRange::of(first.token).start, last.token};
        bind(shape_->range_values(tokens));
        return shape_->from_range(tokens) + " BYPASS CACHE";
    }
    auto text = " FROM " + shape_->cql_name() + shape_->where(first.is_static || !is_one_row_);
    bind(shape_->key_values(first.partition, is_one_row_ ? first.clustering : std::vector<Bytes>()));
    if (is_one_row_) return text + " LIMIT 1";
    return text + shape_->between(first, last, shared_parts_ - 1, values_);
}

Status ElementLookup::date(const cql::Row& row, CellImage& element, std::int64_t now_seconds) const {
    const auto at = columns_.at({element.column, element.element});
    element.expires = row[at].is_null() ? now_seconds : 0;
    if (row[at].is_null()) return ok();
    TRY(element.written, cql::decode_bigint(row[at].bytes()));
    if (const auto ttl = row[at + 1]; !ttl.is_null()) {
        TRY(const auto left, cql::decode_int(ttl.bytes()));
        element.expires = now_seconds + left;
    }
    if (has_element_value(*shape_, element.column) && row[at + 2].has_value())
        element.value = copy_of(row[at + 2].bytes());
    return ok();
}

Status ElementLookup::take(const cql::Rows& page, std::int64_t now_seconds) {
    if (!page.empty() && page.columns().size() != column_count_)
        return fail(Errc::malformed, shape_->cql_name() + ": the node did not return the timestamps of elements");
    std::map<std::pair<Bytes, std::vector<Bytes>>, std::size_t> rows;
    for (std::size_t i = 0; i < page.size(); ++i) {
        TRY(auto key, shape_->key_of(page[i]));
        rows.try_emplace({key.partition, {}}, i);  // the statics come with each row
        rows.try_emplace({std::move(key.partition), std::move(key.clustering)}, i);
    }
    const bool is_last = !page.paging_state();
    std::vector<RowElements> absent;
    for (const auto& one : wanted_) {
        if (const auto row = rows.find({one.key->partition, one.key->clustering}); row != rows.end()) {
            for (auto& element : one.elements) {
                TRY(date(page[row->second], element, now_seconds));
            }
        } else if (is_one_row_ && is_last) {
            // Only a read by its key shows that a row is gone.
            for (auto& element : one.elements) element.expires = now_seconds;
        } else {
            absent.push_back(one);
        }
    }
    may_begin_too_early_ &= absent.size() == wanted_.size() && !is_last;
    wanted_ = std::move(absent);
    rows_left_ -= is_last ? rows_left_ : std::min(page.size(), rows_left_);
    return ok();
}

std::vector<ElementLookup> ElementLookup::rest() const {
    std::vector<ElementLookup> lookups;
    for (std::span<const RowElements> left(wanted_); !left.empty();) {
        const auto* first = left.front().key;
        auto end = std::ranges::find_if(left, [&](const RowElements& one) {
            return one.key != first && shared_parts(*first, *one.key) <= shared_parts_;
        });
        // The first group began in the middle of its rows. The others may still be neighbours.
        if (may_begin_too_early_ && !lookups.empty()) end = left.end();
        std::ranges::move(plan(*shape_, {left.begin(), end}), std::back_inserter(lookups));
        left = {end, left.end()};
    }
    return lookups;
}

}  // namespace penumbra::sync
