#pragma once

#include <string>
#include <string_view>

#include <boost/json.hpp>

#include "cli/args/command_line.h"

namespace penumbra::cli {

/// What to do about a refusal, as lines of their own: a command for each closed gate, what its code tells of this
/// command, or else the server's own remedy. Empty where the server's sentence says it already.
std::string remedy_of(const boost::json::value& refusal, const Command& command);

/// The command that opens a gate of this migration, or a few words where waiting does.
std::string opens(std::string_view gate, std::string_view detail, std::string_view migration);

/// The job whose success opens a gate: "copy", "verify", or empty.
std::string_view job_for(std::string_view gate, std::string_view detail);

}  // namespace penumbra::cli
