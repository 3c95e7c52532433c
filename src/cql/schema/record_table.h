#pragma once

#include <string_view>

namespace penumbra::cql {

/// The table in which a cluster records the state that routes it. No Schema has it, so nothing moves or compares it.
inline constexpr std::string_view kRecordTable = "penumbra_record";
inline constexpr std::string_view kDefaultRecordKeyspace = "penumbra";

}  // namespace penumbra::cql
