#pragma once

#include <iosfwd>
#include <string>
#include <vector>

namespace penumbra::app {

/// `penumbra state`; `args` are the words after `state`. Returns 0 on success, 1 on failure and 2 for wrong usage.
int run_state(const std::vector<std::string>& args, std::ostream& out, std::ostream& err);

}  // namespace penumbra::app
