#include "proxy/plan/role_statement.h"

#include <vector>

#include "cql/language/lexer.h"

namespace penumbra::proxy {

RoleStatement RoleStatement::parse(std::string_view text) {
    std::vector<cql::Lexeme> tokens;
    cql::Lexer lexer(text);
    for (auto token = lexer.next(); token.kind != cql::TokenKind::end; token = lexer.next()) {
        if (token.kind != cql::TokenKind::semicolon) tokens.push_back(token);
    }
    const auto is = [&](std::size_t at, std::string_view word) {
        return at < tokens.size() && cql::is_word(text, tokens[at], word);
    };
    RoleStatement parsed;
    parsed.verb = is(0, "create")   ? Verb::create
                  : is(0, "alter")  ? Verb::alter
                  : is(0, "drop")   ? Verb::drop
                  : is(0, "grant")  ? Verb::grant
                  : is(0, "revoke") ? Verb::revoke
                                    : Verb::other;
    std::size_t name = 2;
    if (parsed.verb == Verb::grant || parsed.verb == Verb::revoke) {
        name = tokens.size() - 1;
    } else if (!is(1, "role") && !is(1, "user")) {
        return parsed;
    } else if (is(2, "if")) {
        name = is(3, "not") ? 5 : 4;
    }
    if (name >= tokens.size()) return parsed;
    const auto& token = tokens[name];
    if (token.kind != cql::TokenKind::word && token.kind != cql::TokenKind::quoted &&
        token.kind != cql::TokenKind::string)
        return parsed;
    cql::Decoder decoder(text);
    // Servers keep the case of a bare name after USER.
    parsed.role = is(1, "user") && token.kind == cql::TokenKind::word ? token.range.in(text) : decoder.decode(token);
    parsed.role_range = token.range;
    for (auto option = name + 1; option < tokens.size(); ++option) {
        parsed.sets_password |= is(option, "password");
        parsed.sets_login |= is(option, "login");
        parsed.sets_rights |= is(option, "superuser") || is(option, "nosuperuser") || is(option, "access");
    }
    return parsed;
}

}  // namespace penumbra::proxy
