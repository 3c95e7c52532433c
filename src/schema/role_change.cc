#include "schema/role_change.h"

#include <algorithm>
#include <initializer_list>

#include <fmt/format.h>

#include "cluster/raw_reply.h"
#include "cluster/stored_roles.h"
#include "cql/language/lexer.h"
#include "cql/language/rewrite.h"
#include "cql/protocol/error_message.h"
#include "cql/protocol/md5.h"
#include "schema/schema_there.h"

namespace penumbra::schema {

StoredRoleChange StoredRoleChange::decode(std::string_view statement) {
    cql::Lexer lexer(statement);
    lexer.next();
    const auto sender = lexer.next();
    if (sender.kind != cql::TokenKind::string || sender.range.end >= statement.size()) return {};
    StoredRoleChange stored{std::string(cql::Decoder(statement).decode(sender)), {}};
    auto rest = statement.substr(sender.range.end + 1);
    if (const auto end = rest.find("*/"); rest.starts_with("/*") && end != std::string_view::npos) {
        stored.fingerprint = rest.substr(2, end - 2);
        rest.remove_prefix(end + 2);
    }
    stored.text = rest;
    return stored;
}

std::string StoredRoleChange::encode() const {
    const auto comment = fingerprint.empty() ? std::string() : "/*" + fingerprint + "*/";
    return fmt::format("AS {} {}{}", cql::string_literal(sender), comment, text);
}

std::string fingerprint_of(std::string_view hash) {
    return to_hex(cql::md5({hash}));
}

Task<std::string> read_hash(cluster::Session* session, std::string role, Deadline by) {
    const auto roles = co_await cluster::read_stored_roles(session, by);
    if (!roles || !roles.value().contains(role)) co_return std::string();
    co_return roles.value().at(role).hash;
}

RoleOutcome RoleOutcome::of(const RoleStatement& statement, const Result<Bytes>& reply) {
    using Verb = RoleStatement::Verb;
    if (cluster::is_result(reply)) return {};
    const auto message = cluster::error_text(reply);
    if (!reply) {
        const bool is_refused = cql::has_code(reply.error(), cql::ErrorCode::bad_credentials);
        return {is_refused ? Kind::login_refused : Kind::not_taken, message};
    }
    const auto code = error_code(reply);
    const auto says = [&](std::initializer_list<std::string_view> phrases) {
        return code == cql::ErrorCode::invalid &&
               std::ranges::any_of(phrases, [&](auto words) { return message.find(words) != std::string::npos; });
    };
    // A server may quote the statement, and with it the password.
    const bool may_quote = code && code != cql::ErrorCode::unauthorized &&
                           (statement.verb == Verb::create || statement.verb == Verb::alter);
    if (says({"doesn't exist", "does not exist", "not a member", "not granted", "isn't granted"})) {
        if (statement.verb == Verb::drop || statement.verb == Verb::revoke) return {};
        return {Kind::lacks_role, may_quote ? "it has no such role" : message};
    }
    if (says({"already exists", "is a member", "already includes"}))
        return {Kind::exists, may_quote ? "it has such a role already" : message};
    return {is_not_taken(reply) ? Kind::not_taken : Kind::refused,
            may_quote ? fmt::format("it returned {}", cql::to_string(*code)) : message};
}

}  // namespace penumbra::schema
