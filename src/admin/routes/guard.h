#pragma once

#include <string>
#include <variant>
#include <vector>

#include "admin/routes/access.h"
#include "http/message.h"

namespace penumbra::admin {

/// The access rules of the admin API: origin, host name, credentials or local user, and role.
struct Guard {
    Access access = {};
    /// Names besides its addresses under which browsers reach the API.
    std::vector<std::string> names = {};

    /// The caller's identity, or the refusal to send.
    std::variant<Identity, http::Response> admit(const http::Request& request) const;
    /// Whether admit() refuses the request only because of its local user.
    bool is_from_other_user(const http::Request& request) const;
};

}  // namespace penumbra::admin
