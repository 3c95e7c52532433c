#pragma once

#include <iosfwd>
#include <span>
#include <string>

#include "cli/environment/surroundings.h"

namespace penumbra::cli {

/// `penumbra ARGS`, without the program's name. The answer goes to `out`, with `-o json` as exactly one JSON document;
/// progress and complaints go to `err`. Blocks until the verb is done; no exception leaves it.
Exit run(std::span<const std::string> args, const Surroundings& around, std::ostream& out, std::ostream& err);

}  // namespace penumbra::cli
