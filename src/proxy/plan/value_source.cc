#include "proxy/plan/value_source.h"

#include "cql/select/expression.h"
#include "cql/types/elements.h"
#include "cql/types/value.h"
#include "proxy/plan/json_key.h"

namespace penumbra::proxy {

namespace {

std::optional<Bytes> value_in_json(std::string_view json, const cql::DataType& type, std::string_view member) {
    const auto text = member.empty() ? json : json_member(json, member);
    return text ? json_key_value(type, *text) : std::nullopt;
}

ValueSource constant_source(Bytes value) {
    ValueSource source;
    source.literal = std::move(value);
    return source;
}

/// The argument for `column` in `token(a, b) = token(x, y)`.
const cql::Term* token_argument(const cql::Statement& statement, std::string_view column) {
    if (!statement.row_understood) return nullptr;
    for (const auto& relation : statement.where) {
        if (relation.subject != cql::Restriction::Subject::token || relation.op != cql::Operator::eq) continue;
        if (!cql::is_token(relation.value) || relation.value.elements.size() != relation.columns.size()) continue;
        for (std::size_t i = 0; i < relation.columns.size(); ++i) {
            if (relation.columns[i] == column) return &relation.value.elements[i];
        }
    }
    return nullptr;
}

}  // namespace

std::int32_t ttl_in(const std::optional<ValueSource>& ttl, const cql::ValuesView& values, std::int32_t default_ttl) {
    const auto given = ttl ? ttl->in(values) : std::nullopt;
    return given && given->size() == 4 ? load_be<std::int32_t>(given->data()) : default_ttl;
}

std::optional<BytesView> ValueSource::decode(const cql::ValuesView& values) const {
    const auto cell =
        values.named() ? values.by_name(marker_name).value_or(cql::BoundValue{}).value : positional(values);
    if (!cell.has_value()) return std::nullopt;
    if (!is_json) return cell.bytes();
    auto value = value_in_json(text_of(cell.bytes()), *json_type, json_column);
    if (!value) return std::nullopt;
    if (*value != literal) literal = std::move(*value);
    return BytesView(literal);
}

bool ValueList::append_to(const cql::ValuesView& values, boost::container::small_vector_base<BytesView>& out) const {
    for (const auto& source : sources) {
        const auto value = source.in(values);
        if (!value) return false;
        if (!bound_type) {
            out.push_back(*value);
            continue;
        }
        cql::Elements elements(*bound_type, *value);
        for (cql::Element element;;) {
            const auto more = elements.next(element);
            if (more && !more.value()) break;
            if (!more || !element.value.has_value()) return false;
            out.push_back(element.value.bytes());
        }
    }
    return true;
}

ValueSource ValueFinder::marker(const cql::Term& term, std::string_view name) const {
    ValueSource source;
    source.is_marker = true;
    source.marker = term.marker;
    source.markers = whole_.marker_count;
    source.shared_slot = repeated_names_ ? repeated_names_->slots().slots()[term.marker] : term.marker;
    source.marker_name = term.text.empty() ? name : term.text;
    return source;
}

std::optional<ValueSource> ValueFinder::json(const cql::Term& term, const cql::DataType& type,
                                             std::string_view member) const {
    if (term.is_marker()) {
        auto source = marker(term, "[json]");
        source.is_json = true;
        source.json_type = &type;
        source.json_column = member;
        return source;
    }
    auto value = term.is(cql::TermKind::string) ? value_in_json(term.text, type, member) : std::nullopt;
    return value ? std::optional(constant_source(std::move(*value))) : std::nullopt;
}

std::optional<ValueSource> ValueFinder::term(const cql::Term& term, const cql::DataType& type,
                                             std::string_view name) const {
    if (term.is_marker()) return marker(term, name);
    const auto text = term.range.in(whole_.text);
    if (term.elements.size() == 1) {
        const auto& operand = term.elements.front();
        const bool is_type_hint = term.is(cql::TermKind::cast) && text.starts_with('(');
        const bool is_parenthesis = term.is(cql::TermKind::tuple) && type.elements.empty();
        if (is_type_hint || is_parenthesis) return this->term(operand, type, name);
        const bool is_native =
            term.is(cql::TermKind::function) && (term.qualifier.empty() || term.qualifier == "system");
        if (is_native && (term.text == "fromjson" || term.text == "from_json")) return json(operand, type, {});
        // The functions that convert to and from blob keep the bytes.
        if (is_native && (term.text.starts_with("blobas") || term.text.starts_with("blob_as_")))
            return this->term(operand, *cql::scalar(cql::TypeKind::blob), {});
        if (is_native && (term.text.ends_with("asblob") || term.text.ends_with("_as_blob"))) {
            const auto from = cql::parse_type(
                term.text.substr(0, std::min(term.text.find('_'), term.text.rfind("asblob"))), {}, cql::no_udts);
            return from ? this->term(operand, *from.value(), {}) : std::nullopt;
        }
    }
    auto value = cql::from_literal(type, text);
    return value ? std::optional(constant_source(std::move(value).value())) : std::nullopt;
}

std::optional<ValueSource> ValueFinder::column(const cql::Statement& statement, const cql::ColumnDef& column) const {
    if (statement.json) return json(statement.json, *column.type, column.name);
    const auto* value = statement.value_of(column.name);
    if (!value) value = token_argument(statement, column.name);
    return value ? term(*value, *column.type, column.name) : std::nullopt;
}

std::vector<ValueSource> ValueFinder::columns(const cql::Statement& statement,
                                              const std::vector<const cql::ColumnDef*>& columns) const {
    std::vector<ValueSource> sources;
    for (const auto* one : columns) {
        auto source = column(statement, *one);
        if (!source) return {};
        sources.push_back(std::move(*source));
    }
    return sources;
}

std::optional<ValueList> ValueFinder::in_list(const cql::Statement& statement, const cql::ColumnDef& column) const {
    const auto* values = in_term(statement, column.name);
    if (!values) return std::nullopt;
    if (values->is_marker()) return ValueList{{marker(*values, "in(" + column.name + ")")}, cql::list_of(column.type)};
    ValueList list;
    for (const auto& element : values->elements) {
        auto source = term(element, *column.type, column.name);
        if (!source) return std::nullopt;
        list.sources.push_back(std::move(*source));
    }
    return list;
}

std::vector<ValueList> ValueFinder::lists(const cql::Statement& statement,
                                          const std::vector<const cql::ColumnDef*>& columns) const {
    std::vector<ValueList> found;
    for (const auto* one : columns) {
        auto value = column(statement, *one);
        auto list = value ? ValueList{{std::move(*value)}, nullptr} : in_list(statement, *one);
        if (!list) return {};
        found.push_back(std::move(*list));
    }
    return found;
}

const cql::Term* in_term(const cql::Statement& statement, std::string_view column) {
    const auto* relation = statement.row_understood ? statement.restriction_on(column) : nullptr;
    if (!relation || relation->subject != cql::Restriction::Subject::column || relation->op != cql::Operator::in)
        return nullptr;
    return relation->value.is_marker() || relation->value.is(cql::TermKind::in_values) ? &relation->value : nullptr;
}

}  // namespace penumbra::proxy
