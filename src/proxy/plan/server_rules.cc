#include "proxy/plan/server_rules.h"

#include <algorithm>
#include <utility>

#include "cql/language/lexer.h"
#include "proxy/plan/json_key.h"

namespace penumbra::proxy {

namespace {

bool names_static(std::string_view document, const cql::Table& table) {
    return std::ranges::any_of(table.columns, [&](const cql::ColumnDef& column) {
        return column.kind == cql::ColumnKind::static_ && json_member(document, column.name);
    });
}

}  // namespace

std::shared_ptr<const JsonStatics> json_statics_of(const cql::Statement& statement, const cql::Table& table,
                                                   const ValueFinder& finder) {
    if (!statement.json || std::ranges::count(table.columns, cql::ColumnKind::static_, &cql::ColumnDef::kind) == 0)
        return nullptr;
    JsonStatics statics{&table};
    // With DEFAULT NULL, a column that the document omits is cleared.
    if (statement.json_default == cql::JsonDefault::unset) {
        if (statement.json.is_marker()) {
            statics.document = finder.marker(statement.json, "[json]");
        } else if (!names_static(statement.json.text, table)) {
            return nullptr;
        }
    }
    return std::make_shared<const JsonStatics>(std::move(statics));
}

bool writes_json_statics(const PlanPart& part, const cql::ValuesView& values) {
    if (!part.json_statics) return false;
    const auto& source = part.json_statics->document;
    const auto document = source ? source->in(values) : std::nullopt;
    return !document || names_static(text_of(*document), *part.json_statics->table);
}

void plan_transaction(const cql::Statement& statement, std::string_view keyspace, Plan& plan) {
    if (statement.kind != cql::StatementKind::unknown) return;
    const auto text = statement.text;
    cql::Lexer lexer(text);
    if (!cql::is_word(text, lexer.next(), "begin") || !cql::is_word(text, lexer.next(), "transaction")) return;
    plan.is_transaction = true;
    cql::Decoder decoder(text);
    const auto is_name = [](const cql::Lexeme& token) {
        return token.kind == cql::TokenKind::word || token.kind == cql::TokenKind::quoted;
    };
    for (auto token = lexer.next(); token.kind != cql::TokenKind::end;) {
        // These three words are reserved, and a table follows each.
        const bool precedes_table = cql::is_word(text, token, "from") || cql::is_word(text, token, "into") ||
                                    cql::is_word(text, token, "update");
        token = lexer.next();
        if (!precedes_table || !is_name(token)) continue;
        PlanPart part;
        part.keyspace = keyspace;
        part.table = decoder.decode(token);
        token = lexer.next();
        if (token.kind == cql::TokenKind::dot) {
            token = lexer.next();
            if (!is_name(token)) continue;
            part.keyspace = std::exchange(part.table, std::string(decoder.decode(token)));
        }
        part.routes = &plan.router->table(part.keyspace, part.table);
        part.table_key = sync::table_key(part.keyspace, part.table);
        part.is_unknown = plan.table_of(part) == nullptr;
        plan.unknown_table |= part.is_unknown;
        plan.parts.push_back(std::move(part));
    }
}

std::shared_ptr<const EstimatedTable> estimated_table_of(const cql::Statement& select, const PlanPart& part,
                                                         const ValueFinder& finder) {
    if (part.keyspace != "system" || (part.table != "size_estimates" && part.table != "table_estimates"))
        return nullptr;
    const auto value_of = [&](std::string_view column) {
        const auto* term = select.value_of(column);
        return term ? finder.term(*term, *cql::scalar(cql::TypeKind::text), column) : std::nullopt;
    };
    auto keyspace = value_of("keyspace_name");
    if (!keyspace) return nullptr;
    return std::make_shared<const EstimatedTable>(EstimatedTable{std::move(*keyspace), value_of("table_name")});
}

std::optional<routing::Side> estimating_side(const Plan& plan, const cql::ValuesView& values) {
    const auto keyspace = plan.estimated->keyspace.in(values);
    const auto name = plan.estimated->table ? plan.estimated->table->in(values) : std::nullopt;
    if (!keyspace) return std::nullopt;
    const auto side_of = [&](std::string_view table) {
        return routing::primary_of(plan.router->table(text_of(*keyspace), table).others().phase);
    };
    if (name) return side_of(text_of(*name));
    std::optional<routing::Side> side;
    for (const auto& one : plan.router->scopes()->tables()) {
        if (one.table->keyspace != text_of(*keyspace)) continue;
        if (side && side != side_of(one.table->name)) return std::nullopt;
        side = side_of(one.table->name);
    }
    return side;
}

}  // namespace penumbra::proxy
