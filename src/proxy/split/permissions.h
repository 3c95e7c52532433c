#pragma once

#include <optional>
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

/// The error response, unless `primary` lets the client read the table. The question is a SELECT of no partition.
Task<std::optional<Bytes>> refusal_to_read(SplitRequest* request, const cql::Table* table, routing::Side primary);

}  // namespace penumbra::proxy
