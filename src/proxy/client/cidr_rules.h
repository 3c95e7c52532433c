#pragma once

#include <cstdint>

#include "proxy/shard/proxy_context.h"

namespace penumbra::proxy {

/// `needlessly_denied`: the cluster has refused the read, and enforces no CIDR rules.
enum class RulesRead : std::uint8_t { done, needlessly_denied };

/// Reads a cluster's CIDR rules into the context's RestrictedRoles. After an error the last rules stay. Any shard.
Task<Result<RulesRead>> read_cidr_rules(const ProxyContext* context, routing::Side side, Deadline by);

}  // namespace penumbra::proxy
