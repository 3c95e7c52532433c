#include "cql/names/renamed_text.h"

#include <algorithm>
#include <array>
#include <deque>
#include <vector>

#include <fmt/format.h>

#include "cql/language/lexer.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "cql/types/text.h"

namespace penumbra::cql {

namespace {

/// A token with its neighbours. Positions are relative to it, and the text has `end` tokens on both sides.
class TokenWindow {
  public:
    explicit TokenWindow(std::string_view text) : lexer_(text) {
        for (int i = 0; i <= kAhead; ++i) advance();
    }
    void advance() { tokens_[++newest_ % tokens_.size()] = lexer_.next(); }
    const Lexeme& operator[](int position) const {
        return tokens_[(newest_ - static_cast<std::size_t>(kAhead - position)) % tokens_.size()];
    }
    bool is(int position, TokenKind kind) const { return (*this)[position].kind == kind; }
    bool is(int position, std::initializer_list<std::string_view> words) const {
        return std::ranges::any_of(words, [&](auto word) { return is_word(lexer_.text(), (*this)[position], word); });
    }

  private:
    static constexpr int kAhead = 3;
    Lexer lexer_;
    std::array<Lexeme, 8> tokens_{};
    std::size_t newest_ = 0;
};

bool has_cast_at(const Term& term, std::string_view place) {
    if (term.is(TermKind::cast) && term.text.begin() <= place.begin() && place.end() <= term.text.end()) return true;
    return std::ranges::any_of(term.elements, [place](const Term& inner) { return has_cast_at(inner, place); });
}

/// Whether this place of the text is in the type of a cast.
bool has_cast_at(const Statement& statement, std::string_view place) {
    bool found = false;
    const auto look = [&](const auto&... terms) { found = found || (has_cast_at(terms, place) || ...); };
    for (const auto& part : statement.parts()) {
        for (const auto& one : part.selectors) look(one.expression);
        for (const auto& one : part.where) look(one.key, one.value);
        for (const auto& one : part.conditions) look(one.key, one.value);
        for (const auto& one : part.assignments) look(one.key, one.value);
        for (const auto& one : part.deletions) look(one.key);
        for (const auto& one : part.order_by) look(one.vector);
        for (const auto& one : part.group_by) look(one);
    }
    return found;
}

enum class WordRole : std::uint8_t { other, keyspace, field_or_type, unclear };

/// The words that this looks for are reserved, so no column or table has their names.
bool is_bare_keyspace(const Statement& statement, const TokenWindow& at) {
    const int condition = !at.is(-1, {"exists"}) ? 0 : at.is(-2, {"not"}) ? 3 : at.is(-2, {"if"}) ? 2 : 0;
    if (at.is(-1 - condition, {"keyspace", "schema"})) return true;
    if (!at.is(-2, TokenKind::end)) return false;
    if (statement.kind == StatementKind::use) return at.is(-1, {"use"});
    // A server takes the one name of a DESCRIBE for a keyspace first.
    return at.is(-1, {"describe", "desc"}) &&
           (at.is(1, TokenKind::end) || at.is(1, TokenKind::semicolon) || at.is(1, {"with"})) &&
           !at.is(0, {"cluster", "schema", "keyspace", "keyspaces", "tables", "columnfamilies", "types", "functions",
                      "aggregates"});
}

WordRole role_of(const Statement& statement, const TokenWindow& at) {
    if (at.is(-1, TokenKind::dot)) return WordRole::other;
    const bool is_unknown = statement.kind == StatementKind::unknown ||
                            (statement.schema && statement.schema->object == SchemaStatement::Object::unknown);
    if (!at.is(1, TokenKind::dot)) {
        if (is_bare_keyspace(statement, at)) return WordRole::keyspace;
        return is_unknown ? WordRole::unclear : WordRole::other;
    }
    // Only these statements can select the field of a column, which is written as a qualified name is.
    if (!is_unknown && statement.kind != StatementKind::select && !statement.is_dml()) return WordRole::keyspace;
    const bool is_table =
        at.is(-1, {"from", "into", "update"}) ||
        (at.is(-1, TokenKind::open_paren) && at.is(-2, {"mutation_fragments"}) && at.is(-3, {"from"}));
    if (is_table || at.is(3, TokenKind::open_paren)) return WordRole::keyspace;
    return statement.complete ? WordRole::field_or_type : WordRole::unclear;
}

std::string_view leading_name(std::string_view text) {
    return text.substr(0, static_cast<std::size_t>(std::ranges::find_if_not(text, is_name_character) - text.begin()));
}

bool is_qualifier(std::string_view after) {
    return after.size() > 1 && after[0] == '.' && after[1] != ' ';
}

/// A keyspace may be called `data` or `table`. Such a word counts only if its surroundings mark it as a name.
bool is_name_in_prose(std::string_view before, std::string_view word, std::string_view after) {
    if (before.ends_with('.')) return false;
    if (!std::ranges::all_of(word, [](char c) { return c >= 'a' && c <= 'z'; })) return true;
    const bool is_enclosed =
        !before.empty() && std::string_view("'\"/([").find(before.back()) != std::string_view::npos;
    return is_qualifier(after) || is_enclosed || after.starts_with('>') || before.ends_with("eyspace ") ||
           before.ends_with("KEYSPACE ");
}

}  // namespace

Result<std::string_view> renamed_keyspace(std::string_view name, const Renaming& names) {
    if (const auto renamed = names(name)) return *renamed;
    return fail(
        Errc::not_found,
        fmt::format("keyspace {} does not exist on the target: map-keyspace gives that name to another keyspace",
                    name));
}

Result<std::string> renamed_statement(const Statement& statement, const Renaming& names) {
    Decoder decoder(statement.text);
    std::deque<std::string> texts;
    std::vector<Replacement> replacements;
    for (TokenWindow at(statement.text); !at.is(0, TokenKind::end); at.advance()) {
        // Servers differ in whether a word such as P1D is a duration.
        const bool is_duration = at.is(0, TokenKind::duration);
        if (!at.is(0, TokenKind::word) && !at.is(0, TokenKind::quoted) && !is_duration) continue;
        const auto role = role_of(statement, at);
        if (role == WordRole::other) continue;
        const auto written = at[0].range.in(statement.text);
        const auto name = is_duration ? lowercase_of(written) : std::string(decoder.decode(at[0]));
        if (!names.changes(name) || (role == WordRole::field_or_type && !has_cast_at(statement, written))) continue;
        if (role == WordRole::unclear) {
            return fail(Errc::malformed, fmt::format("Penumbra cannot parse this statement, so it cannot tell whether "
                                                     "{} is a keyspace of map-keyspace. Check the syntax",
                                                     written));
        }
        TRY(const auto renamed, renamed_keyspace(name, names));
        replacements.push_back({at[0].range, texts.emplace_back(identifier(renamed))});
    }
    return replace(statement.text, replacements);
}

std::string renamed_prose(std::string_view text, const Renaming& names) {
    std::string out;
    for (std::size_t at = 0; at < text.size();) {
        const auto word = text.substr(at, std::max<std::size_t>(leading_name(text.substr(at)).size(), 1));
        const bool is_name =
            names.changes(word) && is_name_in_prose(text.substr(0, at), word, text.substr(at + word.size()));
        const auto name = is_name ? names(word).value_or(word) : word;
        at += word.size();
        if (is_name && out.ends_with('"') && text.substr(at).starts_with('"') && is_qualifier(text.substr(at + 1))) {
            // The server has quoted a qualifier, which the other name may not need.
            out.pop_back();
            out += identifier(name);
            ++at;
        } else {
            out += name;
        }
    }
    return out;
}

std::string renamed_expression(std::string_view text, const Renaming& names) {
    std::string out;
    bool is_in_string = false;
    std::ptrdiff_t angles = 0;
    for (std::size_t at = 0; at < text.size();) {
        const auto before = text.substr(0, at);
        const auto word = text.substr(at, std::max<std::size_t>(leading_name(text.substr(at)).size(), 1));
        at += word.size();
        if (word == "'") is_in_string = !is_in_string;
        if (!is_in_string) angles += std::ranges::count(word, '<') - std::ranges::count(word, '>');
        if (is_in_string || before.ends_with('.') || !is_qualifier(text.substr(at))) {
            out += word;
            continue;
        }
        // The field of a column looks the same, but is neither called nor the type of a cast.
        const auto end = text.find_first_of("().,[ ", at + 1);
        const bool is_called = end != std::string_view::npos && text[end] == '(';
        const bool begins_cast =
            before.ends_with('(') && (before.size() == 1 || !is_name_character(before[before.size() - 2]));
        const bool is_of_marker = before.starts_with("arg") && before.ends_with('(') &&
                                  before.find_first_not_of("0123456789", 3) == before.size() - 1;
        out += is_called || begins_cast || angles > 0 || is_of_marker ? names(word).value_or(word) : word;
    }
    return out;
}

std::string renamed_class(std::string_view text, const Renaming& names) {
    constexpr std::string_view kUserType = "UserType(";
    std::string out;
    for (auto at = text.find(kUserType); at != std::string_view::npos; at = text.find(kUserType)) {
        const auto name = leading_name(text.substr(at + kUserType.size()));
        out.append(text.substr(0, at + kUserType.size())).append(names(name).value_or(name));
        text.remove_prefix(at + kUserType.size() + name.size());
    }
    return out.append(text);
}

std::optional<std::string> renamed_resource(std::string_view text, const Renaming& names) {
    for (const std::string_view prefix : {"data/", "functions/", "<keyspace ", "<table ", "<all tables in ",
                                          "<function ", "<all functions in ", "<rows IN "}) {
        if (!text.starts_with(prefix)) continue;
        const auto at = prefix.size() + (text.substr(prefix.size()).starts_with('"') ? 1 : 0);
        const auto name = leading_name(text.substr(at));
        const auto renamed = names(name);
        if (!renamed) return std::nullopt;
        return fmt::format("{}{}{}", text.substr(0, at), *renamed, renamed_class(text.substr(at + name.size()), names));
    }
    return std::string(text);
}

std::string for_operator(const std::string& statement, const KeyspaceMap* map) {
    if (!map) return statement;
    const auto renamed = renamed_statement(parse(statement), map->to_target());
    return renamed ? renamed.value() : fmt::format("/* {} */", renamed.error().what);
}

}  // namespace penumbra::cql
