#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cql/language/term.h"

namespace penumbra::proxy {

/// What a statement about roles, users or grants does, and to which role.
struct RoleStatement {
    enum class Verb : std::uint8_t { create, alter, drop, grant, revoke, other };
    Verb verb = Verb::other;
    std::string role;  ///< that is created, changed or dropped, or that gets or loses something; empty: none is named
    cql::TextRange role_range;
    bool sets_password = false;
    bool sets_login = false;
    bool sets_rights = false;  ///< SUPERUSER, or the data centres or addresses that have access

    static RoleStatement parse(std::string_view text);
    /// Whether the role's present password may be refused afterwards.
    bool ends_logins() const { return verb == Verb::drop || (verb == Verb::alter && (sets_password || sets_login)); }
    /// Whether it can take access away.
    bool restricts() const { return verb == Verb::alter || verb == Verb::drop || verb == Verb::revoke; }
};

}  // namespace penumbra::proxy
