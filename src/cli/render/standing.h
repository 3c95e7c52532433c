#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <boost/json.hpp>

/// What a migration's document means for a person.
namespace penumbra::cli {

inline constexpr std::array<std::string_view, 5> kPhases = {"source_only", "shadow_async", "shadow_sync",
                                                            "target_primary", "target_only"};

/// "source" or "target": the cluster that answers clients in a phase.
std::string_view primary_of(std::string_view phase);
/// Of a phase on the way from source_only (0) to target_only (4); 5 for what is none.
std::ptrdiff_t place_of(std::string_view phase);

/// "43 %", "100 %", "failed", "-".
std::string copied(const boost::json::value& migration);
/// From 0 to 1, for an average.
double copied_share(const boost::json::value& migration);

/// Seconds since 1970 of "2026-11-22T17:00:00Z"; nothing for anything else.
std::optional<std::int64_t> seconds_of(std::string_view iso);
/// "45 s", "12 min", "3 h", "5 d": for a narrow column.
std::string short_age(double seconds);
/// A cell of a difference, with dates in place of the server's "VALUE written MICROSECONDS expires SECONDS". `width`
/// limits the value alone, unless it is 0.
std::string readable_cell(std::string_view cell, std::size_t width = 0);

}  // namespace penumbra::cli
