#pragma once

#include <span>

#include "cli/args/verbs.h"

namespace penumbra::cli {

/// Every verb that calls the admin API, with its handler.
std::span<const VerbRow> verb_table();

}  // namespace penumbra::cli
