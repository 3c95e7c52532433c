#pragma once

#include <vector>

#include "cli/cli.h"

namespace penumbra::app {

using VerbHandler = decltype(cli::OtherVerb::run);

/// The table of the verbs that need no admin API. The two that start a server come from main. `around` must outlive it.
std::vector<cli::OtherVerb> other_verbs(const cli::Surroundings& around, VerbHandler serve, VerbHandler replay);

}  // namespace penumbra::app
