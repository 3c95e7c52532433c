#include "kube/model/schema.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/assert.h"
#include "kube/model/model.h"
#include "kube/model/schedule.h"
#include "kube/yaml/quantity.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

std::string_view take_word(std::string_view& text) {
    text = trim(text);
    return take_until(text, " ");
}

std::int64_t to_integer(std::string_view text) {
    const auto value = parse_number<std::int64_t>(text);
    ASSERT(value.has_value());
    return *value;
}

std::string_view describe(const Node& node) {
    if (node.is_map()) return "a map";
    if (node.is_list()) return "a list";
    switch (node.scalar_type()) {
        case ScalarType::null:
            return "nothing";
        case ScalarType::boolean:
            return "a boolean";
        case ScalarType::integer:
            return "an integer";
        case ScalarType::number:
            return "a number";
        case ScalarType::string:
            return "text";
    }
    return "something";
}

void check_scalar(const Node& node, const Type& type, std::string_view path, Diagnostics& out) {
    const auto is = node.scalar_type();
    bool fits = true;
    std::string help;
    switch (type.kind) {
        case Type::Kind::string:
            fits = is == ScalarType::string;
            if (!fits) help = fmt::format("write it in quotes: \"{}\"", node.text);
            break;
        case Type::Kind::integer:
            fits = is == ScalarType::integer && node.as_integer().has_value();
            if (!node.plain && scalar_type_of(node.text) == ScalarType::integer)
                help = fmt::format("write it without quotes: {}", node.text);
            break;
        case Type::Kind::boolean:
            fits = is == ScalarType::boolean;
            if (!node.plain && scalar_type_of(node.text) == ScalarType::boolean)
                help = fmt::format("write it without quotes: {}", node.text);
            break;
        case Type::Kind::quantity: {
            const auto amount = Quantity::parse(node.text);
            fits = is != ScalarType::boolean && amount.has_value();
            if (fits && amount->milli < 0) {
                out.error(node.mark, std::string(path), fmt::format("`{}` must not be negative", node.text));
            }
            auto text = node.text;
            if (!fits && !text.empty()) {
                // 30GB, 30gb and 30GiB are what people write; Kubernetes knows G and Gi.
                if (text.back() == 'B' || text.back() == 'b') text.pop_back();
                const auto unit = text.find_first_not_of("0123456789.");
                if (unit != std::string::npos && std::string_view("gmtp").find(text[unit]) != std::string_view::npos &&
                    unit > 0) {
                    text[unit] = static_cast<char>(text[unit] - 'a' + 'A');
                }
                if (text != node.text && Quantity::parse(text)) help = fmt::format("did you mean {}?", text);
            }
            break;
        }
        case Type::Kind::int_or_string:
            fits = is == ScalarType::integer || is == ScalarType::string;
            break;
        case Type::Kind::duration:
            fits = is == ScalarType::string && is_duration(node.text);
            break;
        case Type::Kind::any:
        case Type::Kind::map:
        case Type::Kind::list:
        case Type::Kind::object:
            return;
    }
    if (!fits)
        out.error(node.mark, std::string(path),
                  fmt::format("expected {}, found {} `{}`", type.description, describe(node), node.text), help);
}

void check_value(const Node& node, const Field& field, const std::string& path, Diagnostics& out) {
    if (!node.is_scalar()) return;
    if (!field.allowed.empty() &&
        std::find(field.allowed.begin(), field.allowed.end(), node.text) == field.allowed.end()) {
        const auto nearest = nearest_name(node.text, field.allowed);
        out.error(node.mark, path, fmt::format("`{}` is not one of {}", node.text, fmt::join(field.allowed, ", ")),
                  nearest.empty() ? "" : fmt::format("did you mean {}?", nearest));
    }
    if (const auto value = node.as_integer()) {
        if (field.min && *value < *field.min)
            out.error(node.mark, path, fmt::format("{} is less than {}", *value, *field.min));
        if (field.max && *value > *field.max)
            out.error(node.mark, path, fmt::format("{} is more than {}", *value, *field.max));
    }
    if (field.min_length && node.text.size() < *field.min_length) {
        out.error(node.mark, path, fmt::format("`{}` is shorter than {} characters", node.text, *field.min_length));
    }
}

}  // namespace

const Field* Type::field(std::string_view field_name) const {
    for (const auto& field : fields) {
        if (field.name == field_name) return &field;
    }
    return nullptr;
}

Schema::Schema() {
    using Kind = Type::Kind;
    const auto add = [this](const char* name, Kind kind, std::string_view description) {
        named_[name] = &storage_.emplace_back(Type{.kind = kind, .description = description});
    };
    add("string", Kind::string, "text");
    add("integer", Kind::integer, "an integer");
    add("boolean", Kind::boolean, "true or false");
    add("quantity", Kind::quantity, "a quantity such as 500m, 6 or 30Gi");
    add("int_or_string", Kind::int_or_string, "an integer or text");
    add("duration", Kind::duration, "a duration such as 10m or 1h30m");
    add("any", Kind::any, "anything");
    for (const auto table : {core_model(), cassandra_model(), scylla_model()}) load(table);
}

const Schema& Schema::instance() {
    static const Schema schema;
    return schema;
}

const Type* Schema::parse_type(std::string_view text) {
    if (text.size() > 2 && (text.front() == '[' || text.front() == '{')) {
        Type type;
        type.kind = text.front() == '[' ? Type::Kind::list : Type::Kind::map;
        if (type.kind == Type::Kind::list) type.description = "a list";
        type.element = parse_type(text.substr(1, text.size() - 2));
        return &storage_.emplace_back(std::move(type));
    }
    const auto found = named_.find(text);
    ASSERT(found != named_.end());  // a table names a type before it has defined it
    return found->second;
}

// The tables' language, one line each; fields are indented:
//   type NAME                            starts an object
//   kind API/VERSION KIND TYPE           names the type of a whole document
//   FIELD[!] TYPE [min=N] [max=N] [length=N] [enum=A,B] [~ why it is deprecated]     '!' marks a required field
//   include NAME                         the fields of another object, in place
void Schema::load(std::string_view table) {
    Type* current = nullptr;
    for (auto line : words_of(table, "\n")) {
        if (line.starts_with('#')) continue;
        const bool indented = line.starts_with(' ');  // a field may be called `type` or `kind`
        auto word = take_word(line);
        if (!indented && word == "type") {
            current = &storage_.emplace_back();
            current->kind = Type::Kind::object;
            current->name = take_word(line);
            named_[current->name] = current;
            continue;
        }
        if (!indented && word == "kind") {
            const auto api = take_word(line);
            const auto name = take_word(line);
            kinds_[fmt::format("{} {}", api, name)] = parse_type(take_word(line));
            continue;
        }
        ASSERT(current != nullptr);
        if (word == "include") {
            const auto& other = *parse_type(take_word(line));
            current->fields.insert(current->fields.end(), other.fields.begin(), other.fields.end());
            continue;
        }
        Field field;
        field.required = word.ends_with('!');
        if (field.required) word.remove_suffix(1);
        field.name = word;
        field.type = parse_type(take_word(line));
        while (!(line = trim(line)).empty()) {
            if (line.starts_with('~')) {
                field.deprecated = trim(line.substr(1));
                break;
            }
            auto value = take_word(line);
            const auto key = take_until(value, "=");
            ASSERT(!value.empty());
            if (key == "min") field.min = to_integer(value);
            if (key == "max") field.max = to_integer(value);
            if (key == "length") field.min_length = static_cast<std::size_t>(to_integer(value));
            while (key == "enum" && !value.empty()) field.allowed.emplace_back(take_until(value, ","));
        }
        current->fields.push_back(std::move(field));
    }
}

const Type* Schema::kind(std::string_view api_version, std::string_view kind) const {
    const auto found = kinds_.find(fmt::format("{} {}", api_version, kind));
    return found == kinds_.end() ? nullptr : found->second;
}

std::vector<std::string> Schema::kinds() const {
    std::vector<std::string> names;
    for (const auto& [name, type] : kinds_) names.push_back(name);
    return names;
}

void check_shape(const Node& node, const Type& type, std::string_view path, Mark parent, Diagnostics& out,
                 Severity unknown_field) {
    const Mark mark = node.mark.line > 0 ? node.mark : parent;
    if (node.is_null()) {
        // `key:` with nothing behind it is dropped by the API server, which is the same as not being there.
        if (type.kind != Type::Kind::any && type.kind != Type::Kind::object)
            out.warning(mark, std::string(path), "has no value and is ignored");
        return;
    }
    if (type.kind == Type::Kind::any) return;
    const bool has_keys = type.kind == Type::Kind::map || type.kind == Type::Kind::object;
    const auto expected = has_keys                        ? Node::Kind::map
                          : type.kind == Type::Kind::list ? Node::Kind::list
                                                          : Node::Kind::scalar;
    if (node.kind != expected)
        return out.error(mark, std::string(path),
                         fmt::format("expected {}, found {}", type.description, describe(node)));
    if (node.is_scalar()) return check_scalar(node, type, path, out);
    if (node.is_list()) {
        for (std::size_t i = 0; i < node.items.size(); ++i) {
            const auto& item = node.items[i];
            if (item.is_null() && type.element->kind != Type::Kind::any) {
                out.error(item.mark, join_path(path, i), "an item without a value");
            } else {
                check_shape(item, *type.element, join_path(path, i), mark, out, unknown_field);
            }
        }
        return;
    }
    if (type.kind == Type::Kind::map) {
        for (const auto& entry : node.entries)
            check_shape(entry.value, *type.element, join_path(path, entry.key), entry.mark, out, unknown_field);
        return;
    }
    std::vector<std::string> known;
    for (const auto& field : type.fields) known.push_back(field.name);
    for (const auto& entry : node.entries) {
        const auto below = join_path(path, entry.key);
        const Field* field = type.field(entry.key);
        if (!field) {
            const auto nearest = nearest_name(entry.key, known);
            const auto advice = misplaced_field(path, entry.key);
            const bool slip = !advice.empty() || !nearest.empty();
            out.add(
                slip ? Severity::error : unknown_field, entry.mark, below,
                fmt::format("there is no field `{}` in {}", entry.key, path.empty() ? type.name : std::string(path)),
                !advice.empty()   ? advice
                : nearest.empty() ? "the API server rejects or silently drops unknown fields"
                                  : fmt::format("did you mean `{}`?", nearest));
            continue;
        }
        if (!field->deprecated.empty()) out.warning(entry.mark, below, "deprecated", field->deprecated);
        check_shape(entry.value, *field->type, below, entry.mark, out, unknown_field);
        check_value(entry.value, *field, below, out);
    }
    for (const auto& field : type.fields) {
        const Node* there = node.find(field.name);
        if (!field.required || (there && !there->is_null())) continue;
        out.error(mark, join_path(path, field.name), there ? "required but empty" : "required but missing",
                  required_advice(path, field.name));
    }
}

}  // namespace penumbra::kube
