#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cql/language/term.h"

namespace penumbra::schema {

/// What a statement about roles, users or grants does, and to which role.
struct RoleStatement {
    enum class Verb : std::uint8_t { create, alter, drop, grant, revoke, other };
    Verb verb = Verb::other;
    std::string role;  ///< that is created, changed or dropped, or that gets or loses something; empty: none is named
    cql::TextRange role_range;
    bool sets_password = false;
    bool sets_login = false;
    bool sets_rights = false;  ///< SUPERUSER, or the data centres or addresses that have access
    bool denies_superuser = false;
    bool makes_superuser = false;
    bool is_guarded = false;    ///< IF EXISTS or IF NOT EXISTS
    bool sets_options = false;  ///< OPTIONS, which only a plugin understands
    std::string hash;           ///< of HASHED PASSWORD
    std::string password;       ///< of PASSWORD; never logged or stored
    std::string parent;         ///< the role that is granted or revoked
    /// What is granted or revoked otherwise, as it is written.
    std::vector<std::string> permissions;
    std::string resource;

    static RoleStatement parse(std::string_view text);
    /// Whether the role's present password may be refused afterwards.
    bool ends_logins() const { return verb == Verb::drop || (verb == Verb::alter && (sets_password || sets_login)); }
    /// Whether a cluster without it would accept or refuse other logins.
    bool affects_logins() const { return verb == Verb::drop || sets_password || sets_login; }
    /// Whether it can take access away.
    bool restricts() const { return verb == Verb::alter || verb == Verb::drop || verb == Verb::revoke; }
    /// Whether it leaves nothing of an earlier CREATE, ALTER or DROP.
    bool replaces(const RoleStatement& earlier) const;
};

/// The statement with this hash in place of its password. If `hash` is empty, `?` stands there, which no server
/// accepts. These three also remove comments and replace the texts of OPTIONS by `?`, because both may contain a
/// password.
std::string with_hash(std::string_view text, std::string_view hash);
std::string with_password(std::string_view text, std::string_view password);
inline std::string without_password(std::string_view text) {
    return with_hash(text, {});
}

}  // namespace penumbra::schema
