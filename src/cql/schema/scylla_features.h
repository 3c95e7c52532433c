#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>

namespace penumbra::cql {

/// The names in the supported_features of all nodes of a ScyllaDB. A release keeps the names of all earlier ones.
using Features = std::set<std::string, std::less<>>;

/// The features that Penumbra asks for, from gms/feature_service.hh of ScyllaDB. A capability that has no feature of
/// its own uses one that came with the same release.
namespace feature {

inline constexpr std::string_view kCheckedCompactionOptions = "EMPTY_REPLICA_MUTATION_PAGES";      // 5.4
inline constexpr std::string_view kUncheckedTombstoneCompaction = "HOST_ID_BASED_HINTED_HANDOFF";  // 6.0
inline constexpr std::string_view kTablets = "TABLETS";                                            // 6.0
/// Incremental compaction and encryption at rest: ScyllaDB Enterprise, and every release from 2025.1.
inline constexpr std::string_view kEnterprise = "WORKLOAD_PRIORITIZATION";
inline constexpr std::string_view kTabletOptions = "TABLET_OPTIONS";                       // 2025.2
inline constexpr std::string_view kCompressionDictionaries = "SSTABLE_COMPRESSION_DICTS";  // 2025.2
inline constexpr std::string_view kConditionsWithTablets = "LWT_WITH_TABLETS";             // 2025.4
inline constexpr std::string_view kVectorIndexes = "CDC_WITH_TABLETS";                     // 2025.4
/// From this release tablets lack nothing that vnodes have.
inline constexpr std::string_view kCountersWithTablets = "COUNTERS_WITH_TABLETS";      // 2026.1
inline constexpr std::string_view kRackLists = "RACK_LIST_RF";                         // 2026.1
inline constexpr std::string_view kRowTtl = "CQL_ROW_TTL";                             // 2026.2
inline constexpr std::string_view kTabletsForEveryStrategy = "CQL_ROW_TTL";            // 2026.2
inline constexpr std::string_view kElementTimes = "WRITETIME_TTL_INDIVIDUAL_ELEMENT";  // 2026.2

}  // namespace feature

}  // namespace penumbra::cql
