#pragma once

#include <string>
#include <string_view>

#include "cql/language/statement.h"
#include "routing/router.h"

namespace penumbra::proxy {

/// Why this schema change would give existing rows another owner, or an empty text. `keyspace` completes its names.
std::string key_change_refusal(const cql::Statement& statement, std::string_view keyspace,
                               const routing::Router& router);

}  // namespace penumbra::proxy
