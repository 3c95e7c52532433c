#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <boost/json.hpp>

/// What a migration's document means for a person.
namespace penumbra::cli {

enum class Mood : std::uint8_t { trouble, busy, calm, done };

/// Why a migration is where it is, the worst first.
struct Standing {
    Mood mood = Mood::calm;
    std::string why;
};
/// `status` tells which clusters are up.
Standing standing_of(const boost::json::value& migration, const boost::json::value& status);

/// Of a phase on the way from source_only (0) to target_only (4); 5 for what is none.
std::ptrdiff_t place_of(std::string_view phase);
/// The phase at a place.
std::string_view phase_at(std::ptrdiff_t place);

/// "43 %", "100 %", "failed", "-".
std::string copied(const boost::json::value& migration);
/// From 0 to 1, for an average.
double copied_share(const boost::json::value& migration);

/// Seconds since 1970 of "2026-11-22T17:00:00Z"; nothing for anything else.
std::optional<std::int64_t> seconds_of(std::string_view iso);
/// "45 s", "12 min", "3 h", "5 d": for a narrow column.
std::string short_age(double seconds);

}  // namespace penumbra::cli
