#pragma once

#include <string>
#include <string_view>

#include <boost/json.hpp>

#include "cli/args/command_line.h"

namespace penumbra::cli {

/// What to do about a refusal, as lines of their own: the server's remedy for each closed gate, what its code tells of
/// this command, or else the server's own remedy. Empty where the server's sentence says it already.
std::string remedy_of(const boost::json::value& refusal, const Command& command);

}  // namespace penumbra::cli
