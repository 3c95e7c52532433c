#include "sim/store/ddl/tokens.h"

#include "sim/store/errors.h"

namespace penumbra::sim {

using cql::TokenKind;

Tokens::Tokens(std::string_view text, std::uint32_t from)
    : text_(text.substr(from)), lexer_(text_), decoder_(text_), token_(lexer_.next()) {}

bool Tokens::accept(TokenKind kind) {
    if (!at(kind)) return false;
    token_ = lexer_.next();
    return true;
}

bool Tokens::accept(std::string_view word) {
    return at(word) && accept(TokenKind::word);
}

Status Tokens::expect(TokenKind kind) {
    return accept(kind) ? ok() : fail(unexpected());
}

Status Tokens::expect(std::string_view word) {
    return accept(word) ? ok() : fail(unexpected());
}

Status Tokens::expect_end() {
    return at(TokenKind::semicolon) ? ok() : expect(TokenKind::end);
}

Result<bool> Tokens::if_exists() {
    if (!accept("if")) return false;
    TRY(expect("exists"));
    return true;
}

Result<bool> Tokens::if_not_exists() {
    if (!accept("if")) return false;
    TRY(expect("not"));
    TRY(expect("exists"));
    return true;
}

Result<std::string> Tokens::name() {
    return constant(at(TokenKind::quoted) ? TokenKind::quoted : TokenKind::word);
}

Result<std::vector<std::string>> Tokens::names() {
    std::vector<std::string> all;
    do {
        TRY(all.emplace_back(), name());
    } while (accept(TokenKind::comma));
    return all;
}

Result<std::string> Tokens::constant(TokenKind kind) {
    const auto token = token_;
    TRY(expect(kind));
    return std::string(kind == TokenKind::integer ? token.range.in(text_) : decoder_.decode(token));
}

Result<std::string_view> Tokens::type() {
    auto range = token_.range;
    if (!accept(TokenKind::string)) {
        TRY(name());
    }
    if (accept(TokenKind::dot)) {
        range.end = token_.range.end;
        TRY(name());
    }
    for (int depth = 0; depth > 0 || at(TokenKind::lt); token_ = lexer_.next()) {
        if (at(TokenKind::end)) return fail(unexpected());
        if (at(TokenKind::lt)) ++depth;
        if (at(TokenKind::gt)) --depth;
        range.end = token_.range.end;
    }
    return range.in(text_);
}

Error Tokens::unexpected() const {
    if (at("masked")) return unsupported("masks").error();
    return refuse(cql::ErrorCode::syntax_error, "unexpected input '{}'", token_.range.in(text_)).error();
}

}  // namespace penumbra::sim
