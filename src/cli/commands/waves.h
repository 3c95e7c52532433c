#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

/// Which migrations names and patterns select. Pure.
namespace penumbra::cli {

/// A shell pattern, as the server's failover takes it: `*`, `?` and `[a-z]`.
bool matches(std::string_view pattern, std::string_view text);

struct Chosen {
    boost::json::array migrations;     ///< each once, in the order in which they were asked for
    std::vector<std::string> unknown;  ///< what names none of them
};
/// `wanted`: names of migrations, tenants that one moves, or patterns for either. None: all.
Chosen choose(const boost::json::array& migrations, const std::vector<std::string>& wanted);

}  // namespace penumbra::cli
