#pragma once

#include <vector>

#include "cli/cli.h"

namespace penumbra::app {

/// What main runs itself, with its options: for `penumbra --help`, completion and the man page.
std::vector<cli::OtherVerb> other_verbs();

}  // namespace penumbra::app
