#pragma once

#include <string_view>

namespace penumbra::upgrade {

// True for a row that only earlier releases read.
bool is_obsolete_row(std::string_view key);

}  // namespace penumbra::upgrade
