#include "sim/store/query/json.h"

#include <algorithm>
#include <cctype>
#include <string>
#include <utility>

#include <boost/json/parse.hpp>

#include "cql/select/expression.h"
#include "cql/types/value.h"
#include "sim/store/data/elements.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::Cell;
using cql::TypeKind;
using Texts = std::vector<std::string_view>;

constexpr std::string_view kBlank = " \t\r\n";

std::string_view trimmed(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(kBlank), text.size()));
    return text.substr(0, text.find_last_not_of(kBlank) + 1);
}

Result<boost::json::value> parse(std::string_view json) {
    boost::json::error_code error;
    auto value = boost::json::parse(json, error);
    if (error) return invalid("Could not decode JSON string: {}", error.message());
    return value;
}

/// The texts of the elements of a valid array, or the alternating keys and values of an object. Boost.JSON would round
/// the numbers among them.
Texts parts_of(std::string_view json) {
    Texts parts;
    std::size_t begin = 1;
    int depth = 0;
    for (std::size_t at = 1; at < json.size(); ++at) {
        const char c = json[at];
        if (c == '"') {
            while (json[++at] != '"') at += json[at] == '\\' ? 1 : 0;
        } else if (depth == 0 && (c == ',' || c == ':' || at + 1 == json.size())) {
            if (const auto part = trimmed(json.substr(begin, at - begin)); !part.empty()) parts.push_back(part);
            begin = at + 1;
        } else {
            depth += c == '[' || c == '{' ? 1 : c == ']' || c == '}' ? -1 : 0;
        }
    }
    return parts;
}

std::string string_of(std::string_view json) {
    return std::string(parse(json).value().as_string());
}

/// A key is folded to lower case unless it has quotes of its own.
std::string name_of(std::string_view key) {
    auto name = string_of(key);
    if (name.size() < 2 || !name.starts_with('"') || !name.ends_with('"')) {
        std::ranges::transform(name, name.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
        return name;
    }
    return name.substr(1, name.size() - 2);
}

Result<Cell> convert(const cql::DataType& type, std::string_view json);

Result<std::vector<Cell>> fields_of(const cql::DataType& type, const Texts& parts) {
    std::vector<Cell> fields(type.elements.size());
    for (std::size_t i = 0; i < parts.size(); i += 2) {
        const auto found = std::ranges::find(type.field_names, name_of(parts[i]));
        if (found == type.field_names.end()) return invalid("Unknown field {} in a value of {}", parts[i], type.name);
        const auto index = static_cast<std::size_t>(found - type.field_names.begin());
        TRY(fields[index], convert(*type.elements[index], parts[i + 1]));
    }
    return fields;
}

Result<std::vector<Cell>> elements_of(const cql::DataType& type, const Texts& parts) {
    const bool is_tuple = type.kind == TypeKind::tuple;
    if (!type.is_collection() && parts.size() != (is_tuple ? type.elements.size() : type.dimension))
        return invalid("The JSON list has the wrong length for {}", cql::to_cql(type));
    std::vector<Cell> elements;
    for (std::size_t i = 0; i < parts.size(); ++i) {
        TRY(auto element, convert(*type.elements[i % type.elements.size()], parts[i]));
        if (!element && !is_tuple) return invalid("Invalid null element in {}", cql::to_cql(type));
        elements.push_back(std::move(element));
    }
    return elements;
}

Result<Cell> convert(const cql::DataType& type, std::string_view json) {
    if (json == "null") return Cell();
    const bool is_string = json.starts_with('"');
    // A string may hold the JSON text of a composite value. Map keys always do.
    if (is_string && type.has_elements()) return from_json(type, string_of(json));
    const bool is_object = type.kind == TypeKind::map || type.kind == TypeKind::udt;
    const bool fits = type.has_elements()
                          ? json.starts_with(is_object ? '{' : '[')
                          : !json.starts_with('{') && !json.starts_with('[') && (is_string || !type.is_text());
    if (!fits) return invalid("{} is no JSON value of the type {}", json, cql::to_cql(type));
    if (type.kind == TypeKind::decimal && !is_string && json.find_first_of(".eE") != std::string_view::npos)
        return unsupported("a JSON fraction as a decimal, which Cassandra rounds to a double first");
    if (!type.has_elements()) {
        TRY(auto value, or_invalid(cql::from_text(type, is_string ? string_of(json) : std::string(json))));
        return Cell(std::move(value));
    }
    const auto parts = parts_of(json);
    TRY(const auto elements, type.kind == TypeKind::udt ? fields_of(type, parts) : elements_of(type, parts));
    return Cell(join(type, elements));
}

}  // namespace

Result<Cell> from_json(const cql::DataType& type, std::string_view json) {
    TRY(parse(json));
    return convert(type, trimmed(json));
}

Result<JsonRow> row_from_json(const Table& table, std::string_view json) {
    TRY(const auto document, parse(json));
    if (!document.is_object()) return invalid("Could not decode JSON string as a map");
    JsonRow row{std::vector<Cell>(table.columns.size()), std::vector<bool>(table.columns.size())};
    const auto parts = parts_of(trimmed(json));
    for (std::size_t i = 0; i < parts.size(); i += 2) {
        const auto* column = table.column(name_of(parts[i]));
        if (column == nullptr) return invalid("JSON values map contains unrecognized column: {}", parts[i]);
        TRY(row.values[table.index_of(*column)], convert(*column->type, parts[i + 1]));
        row.is_given[table.index_of(*column)] = true;
    }
    return row;
}

std::string json_of(const cql::DataType& type, const Cell& value) {
    return value && value->empty() && type.kind != TypeKind::blob ? R"("")" : cql::to_json(type, cql::view_of(value));
}

Status check_json_output(const cql::DataType& type) {
    using enum TypeKind;
    for (const auto kind : {float_, double_, decimal, timestamp, inet, duration, udt}) {
        if (type.kind == kind) return unsupported("JSON output of {}", cql::to_cql(type));
    }
    for (const auto& element : type.elements) {
        TRY(check_json_output(*element));
    }
    return ok();
}

}  // namespace penumbra::sim
