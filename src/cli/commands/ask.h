#pragma once

#include <functional>
#include <variant>

#include "cli/client/admin_client.h"

namespace penumbra::cli {

/// Sends a request. An Exit means that it failed and that the user was told.
using Ask = std::function<std::variant<Reply, Exit>(const Request&)>;

}  // namespace penumbra::cli
