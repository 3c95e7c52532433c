#include "sync/rows/row_diff.h"

#include <algorithm>
#include <cstdlib>
#include <functional>

#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sync/rows/expiry.h"

namespace penumbra::sync {

namespace {

bool ends_soon(std::int64_t expires, DiffLimits limits) {
    if (expires == 0 || expires - limits.now_seconds > limits.tolerance_seconds) return false;
    if (limits.ignored_until) *limits.ignored_until = std::max(*limits.ignored_until, expires);
    return true;
}

/// An expiry that was inferred is missing from the next read, so it must not hide a difference.
bool ends_soon(const CellImage& cell, DiffLimits limits) {
    return cell.written && ends_soon(cell.expires, limits);
}

bool same_expiry(std::int64_t a, std::int64_t b, DiffLimits limits) {
    if ((a == 0) != (b == 0)) return false;
    return std::abs(a - b) <= limits.tolerance_seconds || is_capped_for(a, b, limits.tolerance_seconds);
}

using ElementLife = WholeImage::Times;

/// As same_expiry(), for an element that may have its TTL from a rule.
bool same_element_expiry(ElementLife primary, ElementLife shadow, DiffLimits limits) {
    if (same_expiry(primary.expires, shadow.expires, limits)) return true;
    if (limits.ruled == DiffLimits::Ruled::neither || std::max(primary.written, shadow.written) > limits.hidden_until)
        return false;
    if (limits.ruled == DiffLimits::Ruled::primary) std::swap(primary, shadow);
    return primary.expires != 0 && shadow.expires > primary.expires;
}

/// Whether everything that keeps the row alive is about to end (or, its key alone, nothing visible does).
bool row_ends_soon(const RowImage& row, DiffLimits limits) {
    if (row.cells.empty() && row.wholes.empty()) return false;
    const bool cells_end = std::ranges::all_of(row.cells, [&](const auto& cell) { return ends_soon(cell, limits); });
    const bool wholes_end = std::ranges::all_of(row.wholes, [&](const auto& whole) {
        return !whole.times.empty() &&
               std::ranges::all_of(whole.times, [&](const auto& times) { return ends_soon(times.expires, limits); });
    });
    return cells_end && wholes_end;
}

const cql::DataType* element_type(const TableShape& shape, const CellImage& cell) {
    const auto& type = *shape.column(cell.column).type;
    return type.kind == cql::TypeKind::udt ? nullptr : type.elements[0].get();
}

/// Order of two cells within a row.
std::weak_ordering order_of(const TableShape& shape, const CellImage& a, const CellImage& b) {
    if (a.column != b.column) return a.column <=> b.column;
    if (!a.is_element) return std::weak_ordering::equivalent;
    if (const auto* type = element_type(shape, a)) return cql::compare_values(*type, a.element, b.element);
    return a.element <=> b.element;
}

std::optional<DifferenceKind> compare_cells(const TableShape& shape, const CellImage& p, const CellImage& s,
                                            DiffLimits limits) {
    if (p.value != s.value && !cql::equal_values(shape.value_type(p), BytesView(p.value), BytesView(s.value)))
        return DifferenceKind::value;
    if (!p.written || !s.written) return std::nullopt;
    const bool may_be_later = s.written > p.written ? s.written <= limits.later_until : p.written <= limits.switched_at;
    const bool was_hidden = p.is_element && std::max(p.written, s.written) <= limits.hidden_until;
    if (*p.written != *s.written && !may_be_later && !was_hidden) return DifferenceKind::write_time;
    if (was_hidden ? same_element_expiry({*p.written, p.expires}, {*s.written, s.expires}, limits)
                   : same_expiry(p.expires, s.expires, limits))
        return std::nullopt;
    return DifferenceKind::expiry;
}

struct ListElement {
    BytesView value;
    std::optional<std::int64_t> expires;  ///< where the cluster shows it
};

Result<std::vector<ListElement>> list_elements(const cql::DataType& type, const WholeImage* list) {
    std::vector<ListElement> out;
    if (list == nullptr) return out;
    cql::Elements elements(type, list->value);
    for (cql::Element element;;) {
        TRY(const bool more, elements.next(element));
        if (!more) return out;
        out.push_back({element.value.bytes(), std::nullopt});
        if (element.index < list->times.size()) out.back().expires = list->times[element.index].expires;
    }
}

/// An element that is about to expire may be read on one cluster only. All other elements have to be equal.
bool differ_by_expiring_elements(const cql::DataType& type, const WholeImage* primary, const WholeImage* shadow,
                                 DiffLimits limits) {
    if (type.kind != cql::TypeKind::list) return false;
    const auto ours = list_elements(type, primary), theirs = list_elements(type, shadow);
    if (!ours || !theirs) return false;  // a list that cannot be decoded is a difference
    const auto is_same = [&](const ListElement& a, const ListElement& b) {
        return cql::equal_values(*type.elements[0], a.value, b.value) &&
               (!a.expires || !b.expires || same_expiry(*a.expires, *b.expires, limits));
    };
    const auto skip_expiring = [&](std::span<const ListElement>& rest) {
        if (rest.empty() || !ends_soon(rest.front().expires.value_or(0), limits)) return false;
        rest = rest.subspan(1);
        return true;
    };
    for (std::span<const ListElement> p(ours.value()), s(theirs.value()); !p.empty() || !s.empty();) {
        if (!p.empty() && !s.empty() && is_same(p.front(), s.front())) {
            p = p.subspan(1);
            s = s.subspan(1);
        } else if (!skip_expiring(p) && !skip_expiring(s)) {
            return false;
        }
    }
    return true;
}

void compare_wholes(const TableShape& shape, const RowImage& primary, const RowImage& shadow, DiffLimits limits,
                    std::vector<CellDifference>& out) {
    if (primary.wholes.empty() && shadow.wholes.empty()) return;
    for (std::size_t column = 0; column < shape.columns().size(); ++column) {
        const auto* p = whole_of(primary, column);
        const auto* s = whole_of(shadow, column);
        if (p == nullptr && s == nullptr) continue;
        CellDifference difference{DifferenceKind::value, nullptr, nullptr, p, s};
        const bool is_equal =
            p && s && cql::equal_values(*shape.column(column).type, BytesView(p->value), BytesView(s->value));
        if (!is_equal && differ_by_expiring_elements(*shape.column(column).type, p, s, limits)) continue;
        if (p == nullptr || s == nullptr) {
            difference.kind = s == nullptr ? DifferenceKind::absent : DifferenceKind::unexpected;
            out.push_back(difference);
        } else if (!is_equal) {
            out.push_back(difference);
        } else if (!p->times.empty() && p->times.size() == s->times.size() &&
                   !std::ranges::equal(p->times, s->times, [&](const auto& a, const auto& b) {
                       return same_element_expiry(a, b, limits);
                   })) {
            difference.kind = DifferenceKind::expiry;
            out.push_back(difference);
        }
    }
}

/// Calls `test` with the elements of both lists and their equality. False if a list cannot be decoded.
bool lists_fit(const TableShape& shape, const CellDifference& difference, const auto& test) {
    const auto& type = *shape.column(difference.primary_whole->column).type;
    const auto primary = list_elements(type, difference.primary_whole);
    const auto shadow = list_elements(type, difference.shadow_whole);
    const auto is_same = [&type](const ListElement& a, const ListElement& b) {
        return cql::equal_values(*type.elements[0], a.value, b.value);
    };
    return primary && shadow && test(primary.value(), shadow.value(), is_same);
}

}  // namespace

const WholeImage* whole_of(const RowImage& row, std::size_t column) {
    const auto found = std::ranges::find(row.wholes, column, &WholeImage::column);
    return found == row.wholes.end() ? nullptr : &*found;
}

bool CellDifference::is_conflict() const {
    if (primary == nullptr || shadow == nullptr || !primary->written || !shadow->written) return false;
    if (*shadow->written != *primary->written) return *shadow->written > *primary->written;
    if (kind == DifferenceKind::value) return true;
    // At one time an expiring cell wins over one that does not end, and the later end over the sooner.
    return kind == DifferenceKind::expiry &&
           (primary->expires == 0 || (shadow->expires != 0 && shadow->expires > primary->expires));
}

std::vector<CellDifference> compare_rows(const TableShape& shape, const RowImage* primary, const RowImage* shadow,
                                         DiffLimits limits) {
    std::vector<CellDifference> out;
    if (primary == nullptr || shadow == nullptr) {
        if (primary == shadow) return out;
        if (row_ends_soon(primary ? *primary : *shadow, limits)) return out;
        out.push_back({primary ? DifferenceKind::missing : DifferenceKind::extra});
        return out;
    }
    auto p = primary->cells.begin();
    auto s = shadow->cells.begin();
    while (p != primary->cells.end() || s != shadow->cells.end()) {
        std::weak_ordering order = std::weak_ordering::equivalent;
        if (s == shadow->cells.end()) {
            order = std::weak_ordering::less;
        } else if (p == primary->cells.end()) {
            order = std::weak_ordering::greater;
        } else {
            order = order_of(shape, *p, *s);
        }
        if (order < 0) {
            if (!ends_soon(*p, limits)) out.push_back({DifferenceKind::absent, &*p, nullptr});
            ++p;
        } else if (order > 0) {
            if (!ends_soon(*s, limits)) out.push_back({DifferenceKind::unexpected, nullptr, &*s});
            ++s;
        } else {
            if (const auto kind = compare_cells(shape, *p, *s, limits)) out.push_back({*kind, &*p, &*s});
            ++p;
            ++s;
        }
    }
    compare_wholes(shape, *primary, *shadow, limits, out);
    return out;
}

bool takes_from_shadow(const TableShape& shape, const CellDifference& difference) {
    if (difference.kind == DifferenceKind::extra || difference.kind == DifferenceKind::unexpected) return true;
    if (!difference.primary_whole || !difference.shadow_whole) return difference.is_conflict();
    if (shape.table().is_counter) {
        const auto primary = cql::decode_bigint(difference.primary_whole->value);
        const auto shadow = cql::decode_bigint(difference.shadow_whole->value);
        return !primary || !shadow || shadow.value() > primary.value();
    }
    // A repair can add elements only at the ends of a list.
    return !lists_fit(shape, difference, [](const auto& primary, const auto& shadow, const auto& is_same) {
        return shadow.size() < primary.size() &&
               (std::equal(shadow.begin(), shadow.end(), primary.begin(), is_same) ||
                std::equal(shadow.rbegin(), shadow.rend(), primary.rbegin(), is_same));
    });
}

Drift drift_of(const TableShape& shape, const CellDifference& difference) {
    if (shape.table().is_counter)
        return takes_from_shadow(shape, difference) ? Drift::counter_ahead : Drift::shadow_lacks;
    if (difference.kind == DifferenceKind::write_time || difference.kind == DifferenceKind::expiry) return Drift::form;
    if (difference.is_conflict()) return Drift::either_behind;
    if (!difference.primary_whole || !difference.shadow_whole)
        return takes_from_shadow(shape, difference) ? Drift::shadow_behind : Drift::shadow_lacks;
    auto drift = Drift::shadow_behind;
    lists_fit(shape, difference, [&drift](auto primary, const auto& shadow, const auto& is_same) {
        for (const auto& element : shadow) {
            const auto twin = std::ranges::find_if(primary, std::bind_front(is_same, element));
            if (twin == primary.end()) return false;
            primary.erase(twin);
        }
        drift = primary.empty() ? Drift::form : Drift::shadow_lacks;
        return true;
    });
    return drift;
}

std::set<std::string> columns_of(const TableShape& shape, const CellDifference& difference, const RowImage& lone_row) {
    std::set<std::string> columns;
    const auto add = [&](const auto* value) {
        if (value) columns.insert(shape.column(value->column).name);
    };
    add(difference.primary ? difference.primary : difference.shadow);
    add(difference.primary_whole ? difference.primary_whole : difference.shadow_whole);
    if (!columns.empty()) return columns;
    for (const auto& cell : lone_row.cells) add(&cell);
    for (const auto& whole : lone_row.wholes) add(&whole);
    return columns;
}

}  // namespace penumbra::sync
