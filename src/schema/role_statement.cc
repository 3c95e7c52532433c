#include "schema/role_statement.h"

#include <utility>

#include "cql/language/lexer.h"
#include "cql/language/rewrite.h"

namespace penumbra::schema {

namespace {

class RoleTokens {
  public:
    explicit RoleTokens(std::string_view text) : text_(text) {
        cql::Lexer lexer(text);
        for (auto token = lexer.next(); token.kind != cql::TokenKind::end; token = lexer.next()) {
            if (token.kind != cql::TokenKind::semicolon) tokens_.push_back(token);
        }
    }

    std::size_t size() const { return tokens_.size(); }
    const cql::Lexeme& operator[](std::size_t at) const { return tokens_[at]; }
    bool is(std::size_t at, std::string_view word) const {
        return at < size() && cql::is_word(text_, tokens_[at], word);
    }
    bool is(std::size_t at, cql::TokenKind kind) const { return at < size() && tokens_[at].kind == kind; }
    bool is_name(std::size_t at) const {
        return is(at, cql::TokenKind::word) || is(at, cql::TokenKind::quoted) || is(at, cql::TokenKind::string);
    }
    std::string_view text(std::size_t at) const { return tokens_[at].range.in(text_); }
    std::string decoded(std::size_t at) const { return std::string(cql::Decoder(text_).decode(tokens_[at])); }
    /// Appends `word` in place of a token, with one blank for what separates it from the token before.
    void append(std::string& out, std::size_t at, std::string_view word) const {
        if (!out.empty() && tokens_[at - 1].range.end != tokens_[at].range.begin) out += ' ';
        out += word;
    }

  private:
    std::string_view text_;
    std::vector<cql::Lexeme> tokens_;
};

void read_role_options(const RoleTokens& tokens, std::size_t first, RoleStatement& parsed) {
    for (auto at = first; at < tokens.size(); ++at) {
        const auto value = at + (tokens.is(at + 1, cql::TokenKind::eq) ? 2 : 1);
        parsed.sets_password |= tokens.is(at, "password");
        parsed.sets_login |= tokens.is(at, "login");
        parsed.sets_options |= tokens.is(at, "options");
        parsed.sets_rights |= tokens.is(at, "superuser") || tokens.is(at, "nosuperuser") || tokens.is(at, "access");
        parsed.denies_superuser |=
            tokens.is(at, "nosuperuser") || (tokens.is(at, "superuser") && tokens.is(value, "false"));
        parsed.makes_superuser |= tokens.is(at, "superuser") && !tokens.is(value, "false");
        if (tokens.is(at, "password") && tokens.is(value, cql::TokenKind::string))
            (tokens.is(at - 1, "hashed") ? parsed.hash : parsed.password) = tokens.decoded(value);
    }
}

/// Reads what stands between the verb and TO or FROM.
void read_granted(const RoleTokens& tokens, RoleStatement& parsed) {
    if (tokens.size() == 4 && tokens.is_name(1)) {
        parsed.parent = tokens.decoded(1);
        return;
    }
    std::size_t at = 1;
    for (; at + 2 < tokens.size() && !tokens.is(at, "on"); ++at) {
        if (tokens.is(at, cql::TokenKind::word) && !tokens.is(at, "permission") && !tokens.is(at, "permissions"))
            parsed.permissions.push_back(tokens.decoded(at));
    }
    for (++at; at + 2 < tokens.size(); ++at) tokens.append(parsed.resource, at, tokens.text(at));
}

std::string replace_password(std::string_view text, std::string_view keywords, std::string_view value) {
    const auto statement = RoleStatement::parse(text);
    const RoleTokens tokens(text);
    std::string out;
    std::string_view next_string;
    bool is_in_options = false;
    for (std::size_t at = 0; at < tokens.size(); ++at) {
        auto word = tokens.text(at);
        const bool is_option = !statement.role.empty() && tokens[at].range.begin >= statement.role_range.end;
        if (is_option && tokens.is(at, "hashed")) continue;
        if (is_option && tokens.is(at, "password")) {
            word = keywords;
            next_string = value;
        } else if (tokens.is(at, cql::TokenKind::string) && (is_in_options || !next_string.empty())) {
            word = is_in_options ? "?" : std::exchange(next_string, {});
        } else if (is_option && tokens.is(at, "options")) {
            is_in_options = true;
        } else if (tokens.is(at, cql::TokenKind::close_brace)) {
            is_in_options = false;
        }
        tokens.append(out, at, word);
    }
    return out;
}

}  // namespace

RoleStatement RoleStatement::parse(std::string_view text) {
    const RoleTokens tokens(text);
    RoleStatement parsed;
    parsed.verb = tokens.is(0, "create")   ? Verb::create
                  : tokens.is(0, "alter")  ? Verb::alter
                  : tokens.is(0, "drop")   ? Verb::drop
                  : tokens.is(0, "grant")  ? Verb::grant
                  : tokens.is(0, "revoke") ? Verb::revoke
                                           : Verb::other;
    std::size_t name = 2;
    const bool is_grant = parsed.verb == Verb::grant || parsed.verb == Verb::revoke;
    if (is_grant) {
        name = tokens.size() - 1;
        read_granted(tokens, parsed);
    } else if (tokens.is(0, "add")) {  // ADD IDENTITY '…' TO ROLE name
        name = tokens.size() - 1;
    } else if (!tokens.is(1, "role") && !tokens.is(1, "user")) {
        return parsed;
    } else if (tokens.is(2, "if")) {
        name = tokens.is(3, "not") ? 5 : 4;
        parsed.is_guarded = true;
    }
    if (!tokens.is_name(name)) return parsed;
    // Servers keep the case of a bare name after USER.
    const bool keeps_case = !is_grant && tokens.is(1, "user") && tokens.is(name, cql::TokenKind::word);
    parsed.role = keeps_case ? std::string(tokens.text(name)) : tokens.decoded(name);
    parsed.role_range = tokens[name].range;
    read_role_options(tokens, name + 1, parsed);
    return parsed;
}

bool RoleStatement::replaces(const RoleStatement& earlier) const {
    if (role != earlier.role || !earlier.affects_logins()) return false;
    return verb == Verb::drop || (verb == earlier.verb && (sets_password || !earlier.sets_password) &&
                                  (sets_login || !earlier.sets_login) && (sets_rights || !earlier.sets_rights));
}

std::string with_hash(std::string_view text, std::string_view hash) {
    if (hash.empty()) return replace_password(text, "PASSWORD", "?");
    return replace_password(text, "HASHED PASSWORD", cql::string_literal(hash));
}

std::string with_password(std::string_view text, std::string_view password) {
    return replace_password(text, "PASSWORD", cql::string_literal(password));
}

}  // namespace penumbra::schema
