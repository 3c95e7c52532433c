#include "cluster/described_options.h"

#include "cql/language/lexer.h"
#include "cql/language/parser.h"

namespace penumbra::cluster {

namespace {

/// What follows CHECK in each column of a CREATE TABLE.
std::map<std::string, std::string> described_constraints(std::string_view create) {
    std::map<std::string, std::string> found;
    cql::Lexer lexer(create);
    cql::Decoder decoder(create);
    std::string column;
    std::size_t place = 0;     // of the token in its column
    std::uint32_t begin = 0;   // of the conditions; 0 outside them
    std::uint32_t before = 0;  // the end of the previous token
    int parentheses = 0;
    int angles = 0;
    for (auto token = lexer.next(); token.kind != cql::TokenKind::end && token.kind != cql::TokenKind::bad;
         before = token.range.end, token = lexer.next()) {
        using enum cql::TokenKind;
        if (token.kind == open_paren && ++parentheses == 1) continue;
        const bool is_last = token.kind == close_paren && --parentheses == 0;
        if (parentheses != 1 && !is_last) continue;
        if (begin == 0) angles += static_cast<int>(token.kind == lt) - static_cast<int>(token.kind == gt);
        const bool ends_column = is_last || (token.kind == comma && angles == 0);
        if (begin != 0 && (ends_column || cql::is_word(create, token, "primary"))) {
            if (before > begin) found[column] = create.substr(begin + 1, before - begin - 1);
            begin = 0;
        }
        if (is_last) break;
        if (place == 0 && (token.kind == word || token.kind == quoted)) column = decoder.decode(token);
        // DESCRIBE writes keywords in upper case, and names in lower case or in quotes.
        if (begin == 0 && token.range.in(create) == "CHECK") begin = token.range.end;
        place = ends_column ? 0 : place + 1;
    }
    return found;
}

/// The options of a table or view that `stored` has no column for, unless they say that Accord is not in use.
cql::OptionValues described_only(std::string_view create, const cql::Table& stored) {
    cql::OptionValues found;
    const auto statement = cql::parse(create);
    if (!statement.schema) return found;
    for (const auto& property : statement.schema->properties) {
        if (stored.column(property.name) != nullptr || !property.range.in(create).contains('=')) continue;
        if (property.name.starts_with("transactional_") &&
            (property.value.text == "off" || property.value.text == "none"))
            continue;
        found.emplace(property.name, property.value.range.in(create));
    }
    return found;
}

}  // namespace

Result<cql::SchemaPtr> with_described_options(const cql::Schema& schema, const cql::Rows& described) {
    auto whole = std::make_shared<cql::Schema>(schema);
    const auto* stored = schema.table("system_schema", "tables");
    if (stored == nullptr) return fail(Errc::malformed, "system_schema does not describe its own tables");
    for (const auto row : described) {
        TRY(const auto type, row.text("type"));
        if (type != "table" && type != "materialized_view") continue;
        TRY(const auto create, row.text("create_statement"));
        auto options = described_only(create, *stored);
        auto constraints = type == "table" ? described_constraints(create) : std::map<std::string, std::string>();
        if (options.empty() && constraints.empty()) continue;
        TRY(auto keyspace, row.text("keyspace_name"));
        TRY(auto name, row.text("name"));
        // DESCRIBE quotes names as a statement would. These names contain no quotes themselves.
        std::erase(keyspace, '"');
        std::erase(name, '"');
        const auto* table = schema.table(keyspace, name);
        if (table == nullptr) continue;  // created between the two reads; an event starts another load
        auto changed = *table;
        changed.options.merge(options);
        changed.constraints = std::move(constraints);
        whole->add_table(std::move(changed));
    }
    return cql::SchemaPtr(std::move(whole));
}

}  // namespace penumbra::cluster
