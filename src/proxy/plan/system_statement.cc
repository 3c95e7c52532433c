#include "proxy/plan/system_statement.h"

#include <algorithm>
#include <functional>
#include <string>

#include "cql/language/lexer.h"
#include "cql/language/rewrite.h"
#include "proxy/plan/schema_select.h"
#include "proxy/plan/shape_hash.h"

namespace penumbra::proxy {

namespace {

/// The last word before WITH: the name in `DESCRIBE KEYSPACE name` and in `DESCRIBE name`.
std::string last_described_word(std::string_view text) {
    cql::Lexer lexer(text);
    cql::Decoder decoder(text);
    std::string word;
    for (auto token = lexer.next(); token.kind == cql::TokenKind::word || token.kind == cql::TokenKind::quoted;
         token = lexer.next()) {
        if (cql::is_word(text, token, "with")) break;
        word = decoder.decode(token);
    }
    return word;
}

bool is_chosen_by_drivers(const cql::Statement& select, std::string_view keyspace) {
    const auto selects = [&select](cql::TermKind kind) {
        return std::ranges::all_of(select.selectors, [kind](const auto& one) { return one.expression.is(kind); });
    };
    const bool selects_all = selects(cql::TermKind::star);
    if (select.select_json || (!selects_all && !selects(cql::TermKind::column))) return false;
    // ScyllaDB's drivers add this clause to their own reads when they have found a ScyllaDB.
    if (select.with.timeout) return true;
    const auto table = select.table.name;
    if (keyspace == "system_schema") {
        const auto is_equality = [](const auto& one) { return one.op == cql::Operator::eq; };
        return table.starts_with("scylla_") ||
               (selects_all && object_column_of(table) && std::ranges::all_of(select.where, is_equality));
    }
    if (keyspace != "system") return keyspace == "system_virtual_schema";
    return table == "peers_v2" || table == "client_routes" || table == "versions" ||
           (selects_all && (table == "local" || table == "peers"));
}

}  // namespace

routing::Side describing_side(const cql::Statement& describe, std::string_view keyspace,
                              const routing::Router& router) {
    const auto usual = router.metadata_side();
    const auto& borrowed = router.borrowed_schema();
    if (!borrowed) return usual;
    const auto& schema = *router.schema();
    std::string name = describe.table ? std::string(describe.table.name) : last_described_word(describe.text);
    if (describe.table.qualified()) {
        keyspace = describe.table.keyspace;
    } else if (!describe.table && schema.has_keyspace(name)) {
        keyspace = schema.keyspaces().find(name)->first;
        name.clear();
    } else if (!describe.table && !describe.needs_keyspace) {
        return usual;
    }
    for (const auto* table : schema.tables()) {
        if (table->keyspace != keyspace) continue;
        if (table->name == name || std::ranges::contains(table->indexes, name, &cql::Index::name))
            return borrowed->has_table(keyspace, table->name) ? routing::other(usual) : usual;
    }
    const bool has_moved = borrowed->keyspaces.contains(keyspace) && !router.has_rows_on(usual, keyspace, {});
    return has_moved ? routing::other(usual) : usual;
}

std::uint64_t system_shape_of(const cql::Statement& statement, std::string_view keyspace) {
    if (statement.kind == cql::StatementKind::describe)
        return std::hash<std::string>()(cql::shape(statement.text)) | 1U;
    if (statement.table.qualified()) keyspace = statement.table.keyspace;
    if (statement.kind != cql::StatementKind::select || !routing::is_system_keyspace(keyspace) ||
        is_chosen_by_drivers(statement, keyspace))
        return 0;
    return shape_hash(statement, keyspace) | 1U;
}

}  // namespace penumbra::proxy
