#include "proxy/plan/binder.h"

#include <algorithm>
#include <charconv>

#include "cql/language/lexer.h"
#include "cql/language/named_slots.h"

namespace penumbra::proxy {

namespace {

/// The name by which a request with named values binds a marker.
std::string bound_name(const cql::Statement& whole, std::uint32_t ordinal, cql::TextRange range) {
    if (ordinal < whole.marker_names.size() && !whole.marker_names[ordinal].empty())
        return std::string(whole.marker_names[ordinal]);
    if (whole.limit.range == range) return "[limit]";
    if (whole.with.ttl.range == range) return "[ttl]";
    if (whole.with.timestamp.range == range) return "[timestamp]";
    const std::string column(whole.column_at(range));
    const auto* relation = whole.restriction_on(column);
    return relation && relation->op == cql::Operator::in && relation->value.range == range ? "in(" + column + ")"
                                                                                           : column;
}

}  // namespace

Result<Binder> Binder::make(const cql::Statement& whole, const cql::ValuesView& values) {
    const auto mismatch = [] { return fail(Errc::invalid_argument, "the bound values do not match the bind markers"); };
    if (whole.marker_count == 0 && !values.empty()) return mismatch();
    Binder binder;
    binder.text_ = whole.text;
    const std::vector<cql::BoundValue> bound(values.begin(), values.end());
    const cql::NamedSlots slots(whole);
    cql::Lexer lexer(whole.text);
    for (auto token = lexer.next(); token.kind != cql::TokenKind::end; token = lexer.next()) {
        if (token.kind != cql::TokenKind::marker) continue;
        std::optional<cql::BoundValue> value;
        if (values.named()) {
            value = values.by_name(bound_name(whole, token.ordinal, token.range));
        } else if (const auto at = slots.position(token.ordinal, static_cast<std::uint32_t>(bound.size()))) {
            value = bound[*at];
        }
        if (!value) return mismatch();
        binder.markers_.push_back({token.range, value->value});
    }
    return binder;
}

void Binder::append(cql::TextRange range, cql::BoundText& out) const {
    auto marker =
        std::ranges::lower_bound(markers_, range.begin, {}, [](const Marker& one) { return one.range.begin; });
    for (; marker != markers_.end() && marker->range.end <= range.end; ++marker) {
        out.text.append(cql::TextRange{range.begin, marker->range.begin}.in(text_)).append("?");
        out.values.push_back(marker->value);
        range.begin = marker->range.end;
    }
    out.text += range.in(text_);
}

cql::BoundText Binder::bind(cql::TextRange range, std::vector<Edit> edits) const {
    std::ranges::sort(edits, {}, [](const Edit& edit) { return edit.range.begin; });
    cql::BoundText out;
    for (const auto& edit : edits) {
        append({range.begin, edit.range.begin}, out);
        if (!out.text.ends_with(' ')) out.text += ' ';
        out.text += edit.with.text;
        out.values.insert(out.values.end(), edit.with.values.begin(), edit.with.values.end());
        range.begin = edit.range.end;
        if (!range.empty() && text_[range.begin] != ' ') out.text += ' ';
    }
    append(range, out);
    return out;
}

Result<std::optional<std::int64_t>> Binder::integer(const cql::Term& term) const {
    if (!term) return std::nullopt;
    if (term.is_marker()) {
        const auto cell = markers_[term.marker].value;
        if (cell.is_unset()) return std::nullopt;
        if (cell.bytes().size() == sizeof(std::int32_t)) return load_be<std::int32_t>(cell.bytes().data());
        if (cell.bytes().size() == sizeof(std::int64_t)) return load_be<std::int64_t>(cell.bytes().data());
    } else if (term.is(cql::TermKind::integer)) {
        std::int64_t value = 0;
        if (std::from_chars(term.text.data(), term.text.data() + term.text.size(), value).ec == std::errc())
            return value;
    }
    return fail(Errc::invalid_argument, "a LIMIT or TIMESTAMP is not an integer");
}

}  // namespace penumbra::proxy
