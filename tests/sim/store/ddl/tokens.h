#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cql/language/lexer.h"

namespace penumbra::sim {

/// Reads the parts of DDL that cql::parse() skips, such as column definitions. Words are given in lower case.
class Tokens {
  public:
    /// Starts at the offset `from` of `text`, which must outlive the object.
    Tokens(std::string_view text, std::uint32_t from);

    bool at(cql::TokenKind kind) const { return token_.kind == kind; }
    bool at(std::string_view word) const { return cql::is_word(text_, token_, word); }
    bool accept(cql::TokenKind kind);
    bool accept(std::string_view word);
    Status expect(cql::TokenKind kind);
    Status expect(std::string_view word);
    Status expect_end();
    /// Consumes `IF EXISTS` or `IF NOT EXISTS`, if present.
    Result<bool> if_exists();
    Result<bool> if_not_exists();

    Result<std::string> name();
    /// `a, b, c`
    Result<std::vector<std::string>> names();
    /// The content of a string, or the digits of an integer.
    Result<std::string> constant(cql::TokenKind kind);
    /// The text of a type, for cql::parse_type().
    Result<std::string_view> type();

  private:
    Error unexpected() const;

    std::string_view text_;
    cql::Lexer lexer_;
    cql::Decoder decoder_;
    cql::Lexeme token_;
};

}  // namespace penumbra::sim
