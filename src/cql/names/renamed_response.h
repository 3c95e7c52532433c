#pragma once

#include <cstdint>
#include <string_view>

#include "cql/names/keyspace_map.h"
#include "cql/protocol/frame_edit.h"

namespace penumbra::cql {

enum class Renamed : std::uint8_t { no, yes, hidden };

/// Collects in `edit` the changes that give a response other keyspace names: in warnings, metadata, user types, errors
/// and schema changes. It reads no row, and allocates nothing for a result without warnings, custom types or
/// expressions. `hidden` is for the event of a keyspace that has no other name.
Renamed rename_response(const FrameView& frame, const Renaming& names, FrameEdit& edit);

/// Replaces the [string] whose length is at this offset of the body.
void replace_string(FrameEdit& edit, std::size_t at, std::string_view old, std::string_view text);

}  // namespace penumbra::cql
