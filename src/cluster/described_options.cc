#include "cluster/described_options.h"

#include "cql/language/lexer.h"
#include "cql/language/rewrite.h"

namespace penumbra::cluster {

namespace {

/// Tokens suffice, so a column constraint that our grammar lacks cannot hide the option.
std::string transactional_mode_in(std::string_view create) {
    cql::Lexer lexer(create);
    cql::Decoder decoder(create);
    for (auto token = lexer.next(); token.kind != cql::TokenKind::end; token = lexer.next()) {
        if (!cql::is_word(create, token, "transactional_mode") || lexer.next().kind != cql::TokenKind::eq) continue;
        if (const auto mode = lexer.next(); mode.kind == cql::TokenKind::string)
            return std::string(decoder.decode(mode));
    }
    return "off";
}

}  // namespace

Result<cql::SchemaPtr> with_described_options(const cql::Schema& schema, const cql::Rows& described) {
    auto whole = std::make_shared<cql::Schema>(schema);
    for (const auto row : described) {
        TRY(const auto type, row.text("type"));
        if (type != "table") continue;
        TRY(const auto create, row.text("create_statement"));
        const auto mode = transactional_mode_in(create);
        if (mode == "off") continue;
        TRY(auto keyspace, row.text("keyspace_name"));
        TRY(auto name, row.text("name"));
        // DESCRIBE quotes names as a statement would. These names contain no quotes themselves.
        std::erase(keyspace, '"');
        std::erase(name, '"');
        const auto* table = schema.table(keyspace, name);
        if (table == nullptr) continue;  // created between the two reads; an event starts another load
        auto changed = *table;
        changed.options["transactional_mode"] = cql::string_literal(mode);
        whole->add_table(std::move(changed));
    }
    return cql::SchemaPtr(std::move(whole));
}

}  // namespace penumbra::cluster
