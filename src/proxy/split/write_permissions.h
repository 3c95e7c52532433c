#pragma once

#include <span>
#include <variant>

#include "proxy/split/write_parts.h"
#include "sync/guard/acceptance.h"

namespace penumbra::proxy {

/// The acceptance, or else the error response for the client.
using WriteVerdict = std::variant<sync::Acceptance, Bytes>;

/// Asks each of `primaries` whether the client may write to the tables of its parts, before any cluster gets the write.
/// The question is a DELETE of no partition, which a server authorizes like any write and which changes nothing.
Task<WriteVerdict> ask_for_permission(SplitRequest* request, const WriteParts* parts,
                                      std::span<const routing::Side> primaries);

}  // namespace penumbra::proxy
