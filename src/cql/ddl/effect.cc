#include "cql/ddl/effect.h"

#include <algorithm>

#include "cql/language/lexer.h"

namespace penumbra::cql::ddl {

namespace {

using Verb = SchemaStatement::Verb;
using Object = SchemaStatement::Object;

/// What follows the name of an ALTER TABLE.
struct Alteration {
    enum class Kind : std::uint8_t { add, drop, other };
    Kind kind = Kind::other;
    std::vector<std::string> columns;
    std::vector<std::pair<std::string, std::string>> renames;
};

Alteration alteration_of(const Statement& statement) {
    Alteration found;
    const auto& change = *statement.schema;
    if (change.verb != Verb::alter || (change.object != Object::table && change.object != Object::type)) return found;
    const auto text = statement.text.substr(0, statement.range.end).substr(change.name.range.end);
    std::vector<Lexeme> tokens;
    Lexer lexer(text);
    for (auto token = lexer.next(); token.kind != TokenKind::end; token = lexer.next()) tokens.push_back(token);
    const auto is = [&](std::size_t i, std::string_view word) {
        return i < tokens.size() && is_word(text, tokens[i], word);
    };
    Decoder decoder(text);
    if (is(0, "rename")) {
        for (std::size_t at = is(1, "if") && is(2, "exists") ? 3 : 1; at + 2 < tokens.size() && is(at + 1, "to");
             at += 4) {
            std::string from(decoder.decode(tokens[at]));
            found.renames.emplace_back(std::move(from), decoder.decode(tokens[at + 2]));
        }
        return found;
    }
    if (change.object == Object::type) return found;
    if (is(0, "add")) {
        found.kind = Alteration::Kind::add;
    } else if (is(0, "drop") && !(is(1, "compact") && is(2, "storage"))) {
        found.kind = Alteration::Kind::drop;
    } else {
        return found;
    }
    std::size_t at = 1;
    if (is(at, "if")) at += is(at + 1, "not") ? 3 : 2;
    if (at < tokens.size() && tokens[at].kind == TokenKind::open_paren) ++at;
    // A name begins each part of the list; what stands behind it, up to the next comma of the list, is its type.
    bool begins = true;
    bool compares = false;  // < and > in a constraint are no brackets
    int depth = 0;
    for (; at < tokens.size() && !is(at, "using"); ++at) {
        const auto kind = tokens[at].kind;
        if (begins && (kind == TokenKind::word || kind == TokenKind::quoted)) {
            found.columns.emplace_back(decoder.decode(tokens[at]));
            begins = false;
        } else if (depth == 0 && is(at, "check")) {
            compares = true;
        } else if (kind == TokenKind::open_paren || (kind == TokenKind::lt && !compares)) {
            ++depth;
        } else if (kind == TokenKind::close_paren || (kind == TokenKind::gt && !compares)) {
            --depth;
        } else if (kind == TokenKind::comma && depth == 0) {
            begins = true;
            compares = false;
        }
    }
    return found;
}

/// `CREATE INDEX ON t (this)`
std::string target_of(const Statement& statement) {
    const auto from = statement.table.range.end;
    const auto open = statement.text.find('(', from);
    if (open == std::string_view::npos) return {};
    std::size_t end = open;
    for (int depth = 0; end < statement.text.size(); ++end) {
        if (statement.text[end] == '(') ++depth;
        if (statement.text[end] == ')' && --depth == 0) break;
    }
    std::string target;
    std::ranges::copy_if(statement.text.substr(open + 1, end - open - 1), std::back_inserter(target),
                         [](char c) { return c != ' ' && c != '\n' && c != '\t' && c != '\r'; });
    return index_target(target);
}

/// Whether the server has named it: TABLE_COLUMN_idx, and a number if that name was taken.
bool has_generated_name(const Table& table, const Index& index) {
    const auto suffix = index.name.rfind("_idx");
    return index.name.starts_with(table.name + "_") && suffix != std::string::npos &&
           index.name.find_first_not_of("_0123456789", suffix + 4) == std::string::npos;
}

Effect there_if(bool condition) {
    return condition ? Effect::there : Effect::missing;
}

}  // namespace

const Index* index_of(const Statement& statement, std::string_view keyspace, const Schema& schema) {
    const auto& name = statement.schema->name;
    if (const auto& names = name.qualified() ? name : statement.table; names.qualified()) keyspace = names.keyspace;
    const Index* found = nullptr;
    for (const auto* table : schema.tables()) {
        if (table->keyspace != keyspace) continue;
        for (const auto& index : table->indexes) {
            if (name && index.name == name.name) return &index;
            if (name || table->name != statement.table.name || index.target != target_of(statement)) continue;
            // A server numbers the indexes that it names, so the last of those is the newest.
            if (found == nullptr || has_generated_name(*table, index)) found = &index;
        }
    }
    return found;
}

Effect effect_of(const Statement& statement, std::string_view keyspace, const Schema& schema) {
    if (!statement.schema || !statement.complete) return Effect::cannot_tell;
    const auto& change = *statement.schema;
    // A new index or view is in the keyspace of its table, and either name may give it.
    const auto& names = !change.name.qualified() && statement.table ? statement.table : change.name;
    const auto where = names.qualified() ? names.keyspace : keyspace;
    if (change.verb == Verb::alter) {
        const auto altered = alteration_of(statement);
        const auto* table = schema.table(where, change.name.name);
        if (table == nullptr) return Effect::cannot_tell;
        const auto has = [&](const std::string& column) { return table->column(column) != nullptr; };
        // A RENAME is never `missing`: a later one may have changed the names again, and depends on this one.
        const auto renames = renamed_columns(statement);
        const auto is_renamed = [&](const auto& rename) { return !has(rename.first) && has(rename.second); };
        if (!renames.empty() && std::ranges::all_of(renames, is_renamed)) return Effect::there;
        if (altered.kind == Alteration::Kind::other) return Effect::cannot_tell;
        return there_if(altered.kind == Alteration::Kind::add ? std::ranges::all_of(altered.columns, has)
                                                              : std::ranges::none_of(altered.columns, has));
    }
    bool exists = false;
    switch (change.object) {
        case Object::keyspace:
            exists = schema.has_keyspace(change.name.keyspace);
            break;
        case Object::table:
        case Object::materialized_view: {
            const auto* table = schema.table(where, change.name.name);
            exists = table != nullptr && table->is_view == (change.object == Object::materialized_view);
            break;
        }
        case Object::type:
            exists = schema.udt(where, change.name.name) != nullptr;
            break;
        case Object::index:
            exists = index_of(statement, keyspace, schema) != nullptr;
            break;
        case Object::function:
        case Object::aggregate:
        case Object::trigger:
        case Object::unknown:
            return Effect::cannot_tell;
    }
    return there_if(exists == (change.verb == Verb::create));
}

bool removes_data(const Statement& statement) {
    if (statement.kind == StatementKind::truncate) return true;
    if (!statement.schema) return false;
    const auto& change = *statement.schema;
    if (change.verb == Verb::alter) return alteration_of(statement).kind == Alteration::Kind::drop;
    return change.verb == Verb::drop &&
           (change.object == Object::keyspace || change.object == Object::table || change.object == Object::type);
}

bool removes_names(const Statement& statement) {
    if (!statement.schema) return false;
    const auto altered = alteration_of(statement);
    return altered.kind == Alteration::Kind::drop || !altered.renames.empty();
}

bool is_kept(const Statement& statement) {
    if (statement.kind == StatementKind::truncate) return true;
    if (!statement.schema) return false;
    const auto& change = *statement.schema;
    if (change.verb == Verb::alter) return alteration_of(statement).kind != Alteration::Kind::other;
    return change.object == Object::keyspace || change.object == Object::table || change.object == Object::type;
}

std::vector<std::string> altered_columns(const Statement& statement) {
    return statement.schema ? alteration_of(statement).columns : std::vector<std::string>();
}

std::vector<std::pair<std::string, std::string>> renamed_columns(const Statement& statement) {
    if (!statement.schema || statement.schema->object != Object::table) return {};
    return alteration_of(statement).renames;
}

bool changes_nothing(const Statement& statement, std::string_view keyspace, const Schema& schema) {
    if (!statement.schema) return false;
    const auto& change = *statement.schema;
    const bool conditional = (change.verb == Verb::create && change.if_not_exists && !change.or_replace) ||
                             (change.verb == Verb::drop && change.if_exists);
    return conditional && effect_of(statement, keyspace, schema) == Effect::there;
}

}  // namespace penumbra::cql::ddl
