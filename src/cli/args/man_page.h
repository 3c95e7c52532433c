#pragma once

#include <span>
#include <string>
#include <string_view>

#include "cli/environment/declared.h"

namespace penumbra::cli {

/// penumbra(1), for man: every verb with what it takes.
std::string man_page(std::span<const DeclaredVerb> verbs, std::string_view version);

}  // namespace penumbra::cli
