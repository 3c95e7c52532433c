#include "sim/store/query/term_compiler.h"

#include <algorithm>
#include <utility>

#include <fmt/ranges.h>

#include "cql/language/native_functions.h"
#include "cql/types/calendar.h"
#include "cql/types/value.h"
#include "sim/store/data/elements.h"
#include "sim/store/errors.h"
#include "sim/store/query/functions.h"
#include "sim/store/query/json.h"

namespace penumbra::sim {

namespace {

using cql::scalar;
using cql::Term;
using cql::TermKind;
using cql::TypeKind;
using cql::TypePtr;
using Kind = Expression::Kind;

/// Whether Cassandra accepts the bytes of one type as a value of the other.
bool is_assignable(const cql::DataType& from, const cql::DataType& to) {
    using enum TypeKind;
    if (cql::same_type(from, to) || to.kind == blob) return true;
    const std::pair pair(from.kind, to.kind);
    return pair == std::pair(timeuuid, uuid) || pair == std::pair(ascii, text) ||
           pair == std::pair(timestamp, bigint) || pair == std::pair(bigint, timestamp) ||
           pair == std::pair(bigint, counter) || pair == std::pair(int_, varint) || pair == std::pair(bigint, varint);
}

bool has_own_type(const Term& term) {
    using enum TermKind;
    return term.is(column) || term.is(function) || term.is(cast) || term.is(element) || term.is(field);
}

bool is_json_function(const Term& term, Release release) {
    const bool has_new_name = release != Release::v4_1 && (term.text == "to_json" || term.text == "from_json");
    return term.is(TermKind::function) && (term.text == "tojson" || term.text == "fromjson" || has_new_name);
}

bool is_small_integer(TypeKind kind) {
    using enum TypeKind;
    return kind == tinyint || kind == smallint || kind == int_ || kind == bigint || kind == counter;
}

std::string call_name(std::string_view function, const std::vector<Expression>& operands) {
    std::vector<std::string_view> names;
    names.reserve(operands.size());
    for (const auto& operand : operands) names.push_back(operand.name);
    return fmt::format("{}({})", function, fmt::join(names, ", "));
}

}  // namespace

TermCompiler::TermCompiler(std::string_view text, const Catalog& catalog, TablePtr table, Release release,
                           std::vector<Marker>& markers)
    : text_(text), catalog_(catalog), table_(std::move(table)), release_(release), markers_(markers) {}

Result<const cql::ColumnDef*> TermCompiler::column(std::string_view name) const {
    if (const auto* found = table_->column(name)) return found;
    return invalid("Undefined column name {} in table {}", cql::quote_identifier(name), table_->cql_name());
}

Result<Expression> TermCompiler::value(const Term& term, const TypePtr& type, std::string_view receiver) {
    if (!cql::columns_of(term).empty())
        return refuse(cql::ErrorCode::syntax_error, "{} is not a value", term.range.in(text_));
    TRY(auto expression, compile(term, type, receiver));
    expression.name = receiver;
    return expression;
}

void TermCompiler::note_column_value(const Expression& expression, const cql::ColumnDef& column) {
    if (expression.kind == Kind::marker && column.kind == cql::ColumnKind::partition_key)
        markers_[expression.index].partition_key_position = table_->index_of(column);
}

Result<std::optional<Expression>> TermCompiler::clause(const Term& term, TypeKind type, std::string_view receiver) {
    if (!term) return std::optional<Expression>();
    TRY(auto expression, value(term, scalar(type), receiver));
    return std::optional(std::move(expression));
}

void TermCompiler::rename_marker(const Expression& expression, std::string_view name) {
    if (expression.kind == Kind::marker && !markers_[expression.index].is_named) markers_[expression.index].name = name;
}

Result<Expression> TermCompiler::selector(const Term& term) {
    return compile(term, nullptr, "[selection]");
}

Expression TermCompiler::column_selector(const cql::ColumnDef& column) const {
    return {.kind = Kind::column, .type = column.type, .index = table_->index_of(column), .name = column.name};
}

Result<Expression> TermCompiler::field_key(const cql::DataType& whole, std::string_view field) {
    const auto found = std::ranges::find(whole.field_names, field);
    if (found == whole.field_names.end()) return invalid("The type {} has no field {}", cql::to_cql(whole), field);
    const auto index = static_cast<std::size_t>(found - whole.field_names.begin());
    return Expression{.type = scalar(TypeKind::smallint), .value = field_path(index), .index = index};
}

Result<Expression> TermCompiler::compile(const Term& term, const TypePtr& type, std::string_view receiver) {
    const auto written = term.range.in(text_);
    if (is_json_function(term, release_)) return json_function(term, type);
    if (has_own_type(term)) {
        TRY(auto expression, typed_by_itself(term, receiver));
        if (type && !is_assignable(*expression.type, *type))
            return invalid("Type error: {} cannot be assigned to {} of type {}", written, receiver, cql::to_cql(*type));
        return expression;
    }
    if (term.is(TermKind::arithmetic) || term.is(TermKind::slice) || term.is(TermKind::other))
        return unsupported("the term {}", written);
    // Parentheses around one term look like a tuple.
    if (term.is(TermKind::tuple) && term.elements.size() == 1 && (!type || type->kind != TypeKind::tuple))
        return compile(term.elements[0], type, receiver);
    if (!type && !cql::columns_of(term).empty()) return unsupported("the selector {}", written);
    if (!type) return invalid("Cannot infer type for term {} in selection clause", written);

    Expression expression{.type = type};
    if (term.is_marker()) {
        markers_[term.marker] = {table_, std::string(term.text.empty() ? receiver : term.text), type,
                                 !term.text.empty()};
        expression.kind = Kind::marker;
        expression.index = term.marker;
    } else if (term.is_constant()) {
        TRY(expression, constant(term, type));
    } else {
        TRY(expression, composite(term, type, receiver));
    }
    expression.name = term.is_marker() ? "?" : written;
    return expression;
}

Result<Expression> TermCompiler::typed_by_itself(const Term& term, std::string_view receiver) {
    if (term.is(TermKind::column)) {
        TRY(const auto* found, column(term.text));
        return column_selector(*found);
    }
    if (term.is(TermKind::cast)) return type_hint(term, receiver);
    if (!term.is(TermKind::function)) return element(term);
    if (cql::is_about_cell(term)) return cell_time(term);
    return cql::is_aggregate(term) ? aggregate(term) : function(term);
}

Result<Expression> TermCompiler::constant(const Term& term, const TypePtr& type) const {
    if (term.is(TermKind::null)) return Expression{.type = type};
    auto bytes = cql::from_literal(*type, term.range.in(text_));
    if (!bytes && bytes.error().code == Errc::unsupported && type->kind == TypeKind::timestamp) {
        // The text is 'now', or a time in the server's zone.
        if (!cql::parse_timestamp(term.text))
            return Expression{.kind = Kind::function, .type = type, .function = "currenttimestamp"};
        TRY(auto in_utc, or_invalid(cql::from_text(*type, term.text)));
        Expression local{.kind = Kind::function, .type = type, .function = "inownzone"};
        local.operands.push_back({.type = type, .value = std::move(in_utc)});
        return local;
    }
    if (!bytes && term.text.empty()) return unsupported("'' as a value of {}", cql::to_cql(*type));
    TRY(auto checked, or_invalid(std::move(bytes)));
    return Expression{.type = type, .value = std::move(checked)};
}

Result<Expression> TermCompiler::composite(const Term& term, const TypePtr& type, std::string_view receiver) {
    const auto kind = type->kind;
    const auto count = term.elements.size();
    if (term.is(TermKind::udt) && kind == TypeKind::udt) return user_type(term, type, receiver);
    const bool fits = (term.is(TermKind::list) && kind == TypeKind::list) ||
                      (term.is(TermKind::list) && kind == TypeKind::vector && count == type->dimension) ||
                      (term.is(TermKind::set) && kind == TypeKind::set) ||
                      ((term.is(TermKind::map) || (term.is(TermKind::set) && count == 0)) && kind == TypeKind::map) ||
                      (term.is(TermKind::tuple) && kind == TypeKind::tuple && count <= type->elements.size());
    if (!fits)
        return invalid("Invalid literal {} for {} of type {}", term.range.in(text_), receiver, cql::to_cql(*type));
    Expression literal{.kind = Kind::composite, .type = type};
    for (std::size_t i = 0; i < count; ++i) {
        const auto name = kind == TypeKind::tuple
                              ? fmt::format("{}[{}]", receiver, i)
                              : fmt::format("{}({})", kind == TypeKind::map && i % 2 == 0 ? "key" : "value", receiver);
        TRY(auto operand, compile(term.elements[i], type->elements[i % type->elements.size()], name));
        literal.operands.push_back(std::move(operand));
    }
    return literal;
}

Result<Expression> TermCompiler::user_type(const Term& term, const TypePtr& type, std::string_view receiver) {
    Expression literal{.kind = Kind::composite, .type = type};
    for (const auto& field : type->elements) literal.operands.push_back({.type = field});
    for (std::size_t i = 0; i < term.elements.size(); i += 2) {
        const auto field = term.elements[i].text;
        TRY(const auto key, field_key(*type, field));
        TRY(literal.operands[key.index],
            compile(term.elements[i + 1], type->elements[key.index], fmt::format("{}.{}", receiver, field)));
    }
    return literal;
}

Result<Expression> TermCompiler::type_hint(const Term& term, std::string_view receiver) {
    if (text_[term.range.begin] != '(') return unsupported("CAST");
    const auto user_types = [&](std::string_view keyspace, std::string_view name) {
        return catalog_.type(keyspace, name);
    };
    TRY(const auto type, or_invalid(cql::parse_type(term.text, table_->keyspace, user_types)));
    TRY(auto expression, compile(term.elements[0], type, receiver));
    expression.type = type;
    expression.name = fmt::format("({}){}", cql::to_cql(*type), expression.name);
    return expression;
}

Result<Expression> TermCompiler::element(const Term& term) {
    TRY(auto whole, selector(term.elements[0]));
    const auto type = whole.type;
    Expression result{.kind = Kind::element};
    Expression key;
    if (term.is(TermKind::field)) {
        TRY(key, field_key(*type, term.text));
        result.type = type->elements[key.index];
        result.name = fmt::format("{}.{}", whole.name, term.text);
    } else {
        if (type->kind != TypeKind::map && type->kind != TypeKind::set)
            return invalid("Element selection is only allowed on sets and maps, but {} is not one", whole.name);
        const auto receiver = fmt::format("{}({})", type->kind == TypeKind::map ? "key" : "value", whole.name);
        TRY(key, compile(term.elements[1], type->elements[0], receiver));
        result.type = type->elements.back();
        if (key.kind == Kind::composite) return unsupported("the column name of a selection by a composite literal");
        result.name = fmt::format("{}[{}]", whole.name, key.name);
    }
    result.operands = {std::move(whole), std::move(key)};
    return result;
}

Result<Expression> TermCompiler::cell_time(const Term& term) {
    const bool is_old = release_ == Release::v4_1;
    if (is_old && term.text == "maxwritetime") return invalid("Unknown function 'maxwritetime'");
    if (term.elements.size() != 1 || (is_old && !term.elements[0].is(TermKind::column)))
        return refuse(cql::ErrorCode::syntax_error, "{} takes the name of one column", term.text);
    TRY(auto subject, selector(term.elements[0]));
    const auto* whole = &subject;
    while (whole->kind == Kind::element) whole = &whole->operands.front();
    if (whole->kind != Kind::column) return refuse(cql::ErrorCode::syntax_error, "{} takes a column", term.text);
    if (whole->index < table_->key_size())
        return invalid("Cannot use selection function {} on PRIMARY KEY part {}", term.text, whole->name);
    const bool has_many = subject.type->is_multi_cell();
    if (is_old && has_many)
        return invalid("Cannot use selection function {} on non-frozen {}", term.text, subject.name);

    Expression call{.kind = Kind::cell_time, .function = std::string(term.text), .operands = {std::move(subject)}};
    call.type = scalar(term.text == "ttl" ? TypeKind::int_ : TypeKind::bigint);
    if (has_many && term.text != "maxwritetime") call.type = cql::list_of(call.type);
    call.name = call_name(term.text, call.operands);
    return call;
}

Result<Expression> TermCompiler::aggregate(const Term& term) {
    Expression call{.kind = Kind::aggregate, .type = scalar(TypeKind::bigint), .function = std::string(term.text)};
    if (cql::is_count_of_rows(term)) {
        call.function = call.name = "count";
        call.operands = {{.type = scalar(TypeKind::blob), .value = Bytes()}};
        return call;
    }
    if (term.elements.size() != 1) return invalid("Invalid number of arguments in call to function {}", term.text);
    TRY(auto input, selector(term.elements[0]));
    if (input.has_aggregate()) return invalid("aggregate functions cannot be used as arguments of aggregate functions");
    if (term.text == "sum" || term.text == "avg") {
        // cql::aggregate() lacks big numbers, and rounds differently from Cassandra.
        if (term.text == "avg" || !is_small_integer(input.type->kind))
            return unsupported("{}() of {}", term.text, cql::to_cql(*input.type));
    }
    // Cassandra answers min() and max() of these with another type: a blob, or a legacy class.
    const bool is_plain = !input.type->has_elements() && input.type->kind != TypeKind::duration;
    if (term.text != "count" && (input.type->kind == TypeKind::timeuuid || (!is_plain && release_ == Release::v4_1)))
        return unsupported("{}() of {}", term.text, cql::to_cql(*input.type));
    if (term.text != "count") call.type = input.type;
    call.operands = {std::move(input)};
    call.name = "system." + call_name(term.text, call.operands);
    return call;
}

Result<Expression> TermCompiler::json_function(const Term& term, const TypePtr& type) {
    const bool reads_json = term.text.starts_with("from");
    if (term.elements.size() != 1) return invalid("Invalid number of arguments in call to function {}", term.text);
    if (reads_json != (type != nullptr)) return unsupported("{}() in this place", term.text);
    const auto& text = scalar(TypeKind::text);
    TRY(auto operand,
        compile(term.elements[0], reads_json ? text : nullptr, fmt::format("arg0(system.{})", term.text)));
    if (!reads_json) {
        TRY(check_json_output(*operand.type));
    }
    Expression call{.kind = Kind::function, .type = reads_json ? type : text, .operands = {std::move(operand)}};
    call.function = reads_json ? "fromjson" : "tojson";
    call.name = "system." + call_name(term.text, call.operands);
    return call;
}

Result<Expression> TermCompiler::function(const Term& term) {
    Expression call{.kind = Kind::function, .type = scalar(TypeKind::bigint), .function = std::string(term.text)};
    // Cassandra 5.0 added a second name with underscores to each function.
    const bool has_new_name = std::erase(call.function, '_') > 0;
    if (!cql::parsing::is_native_function(term.text) || (has_new_name && release_ == Release::v4_1) ||
        (!term.qualifier.empty() && term.qualifier != "system"))
        return invalid("Unknown function {} called", term.text);

    const bool is_token = call.function == "token";
    const auto signature = signature_of(call.function);
    if (!is_token && !signature) return unsupported("the function {}", term.text);
    const auto count = is_token ? table_->partition_key_size : std::min<std::size_t>(signature->argument.size(), 1);
    if (term.elements.size() != count) return invalid("Invalid number of arguments in call to function {}", term.text);
    for (std::size_t i = 0; i < count; ++i) {
        const auto& argument = term.elements[i];
        const auto receiver = fmt::format("arg{}(system.{})", i, term.text);
        TypePtr type = is_token ? table_->columns[i].type : scalar(signature->argument[0]);
        const bool is_overloaded = !is_token && signature->argument.size() > 1;
        if (is_overloaded && !has_own_type(argument)) return unsupported("an untyped argument of {}", term.text);
        TRY(auto operand, compile(argument, is_overloaded ? nullptr : type, receiver));
        if (is_overloaded && std::ranges::count(signature->argument, operand.type->kind) == 0)
            return unsupported("{}() of {}", term.text, cql::to_cql(*operand.type));
        call.operands.push_back(std::move(operand));
    }
    if (signature) call.type = scalar(signature->result);
    call.name = "system." + call_name(term.text, call.operands);
    return call;
}

}  // namespace penumbra::sim
