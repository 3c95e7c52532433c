#pragma once

#include <optional>
#include <string>

#include "cluster/identity.h"

namespace penumbra::proxy {

/// Whether the login has the password behind a `salted_hash` of a cluster's table `roles`. Nothing if the hash has an
/// unknown format, or would take seconds. Blocks for the time of one hash.
std::optional<bool> has_password(const cluster::Login& login, const std::string& salted_hash);

}  // namespace penumbra::proxy
