#pragma once

#include <iosfwd>
#include <string>
#include <vector>

namespace penumbra::app {

/// `penumbra state move`; `args` are the words behind `state`. The exit status: 0 it is moved, 1 it is not, 2 wrong
/// usage.
int run_state(const std::vector<std::string>& args, std::ostream& out, std::ostream& err);

}  // namespace penumbra::app
