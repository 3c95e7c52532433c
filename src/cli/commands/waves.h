#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

/// Which migrations go together when there are many. Pure.
namespace penumbra::cli {

/// `*` stands for any run of characters; everything else for itself.
bool matches(std::string_view pattern, std::string_view text);

struct Chosen {
    boost::json::array migrations;     ///< each once, in the order in which they were asked for
    std::vector<std::string> unknown;  ///< what names none of them
};
/// `wanted`: names of migrations, tenants that one moves, or patterns for either. None: all.
Chosen choose(const boost::json::array& migrations, const std::vector<std::string>& wanted);

struct Waves {
    std::vector<std::vector<std::string>> waves;
    std::size_t there = 0;  ///< so many are in the phase already, and were watched for long enough
};
/// Those that are on their way, or are still to be watched, come first and by themselves: an earlier call was ended
/// in the middle of their wave. `now`: seconds since 1970.
Waves plan_waves(const boost::json::array& migrations, std::string_view until, std::size_t size, double soak_seconds,
                 std::int64_t now);

/// How long ago the migration changed its phase for the last time.
double seconds_since_switch(const boost::json::value& migration, std::int64_t now);

}  // namespace penumbra::cli
