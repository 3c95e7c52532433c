#include "cql/ddl/replication_names.h"

#include <utility>
#include <vector>

#include "cql/language/lexer.h"

namespace penumbra::cql::ddl {

namespace {

/// The string as it stands there; names of data centres have no quotes in them.
std::string_view inside(std::string_view text, const Lexeme& token) {
    return token.range.in(text).substr(token.quotes, token.range.size() - 2 * std::size_t{token.quotes});
}

}  // namespace

std::string rename_datacenters(std::string_view text, const DatacenterRenames& names) {
    struct Map {
        std::vector<Lexeme> keys;
        bool of_datacenters = false;
    };
    std::vector<Map> open;
    std::map<std::size_t, std::pair<std::size_t, std::string_view>> changes;  // by place: how much, and by what
    Lexer lexer(text);
    Lexeme before[2];  // the latest first
    for (auto token = lexer.next(); token.kind != TokenKind::end; token = lexer.next()) {
        using Kind = TokenKind;
        const auto is_string = [](const Lexeme& one) { return one.kind == Kind::string || one.kind == Kind::quoted; };
        if (token.kind == Kind::open_brace) {
            open.emplace_back();
        } else if (token.kind == Kind::colon && !open.empty() && is_string(before[0])) {
            open.back().keys.push_back(before[0]);
        } else if (is_string(token) && !open.empty() && before[0].kind == Kind::colon && is_string(before[1]) &&
                   inside(text, before[1]) == "class") {
            open.back().of_datacenters = inside(text, token).ends_with("NetworkTopologyStrategy");
        } else if (token.kind == Kind::close_brace && !open.empty()) {
            for (const auto& key : open.back().keys) {
                const auto found = open.back().of_datacenters ? names.find(inside(text, key)) : names.end();
                if (found != names.end()) changes[key.range.begin + key.quotes] = {found->first.size(), found->second};
            }
            open.pop_back();
        }
        before[1] = before[0];
        before[0] = token;
    }
    std::string renamed;
    std::size_t at = 0;
    for (const auto& [place, change] : changes) {
        renamed += text.substr(at, place - at);
        renamed += change.second;
        at = place + change.first;
    }
    renamed += text.substr(at);
    return renamed;
}

}  // namespace penumbra::cql::ddl
