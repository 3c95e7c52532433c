#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/registry.h"

namespace penumbra::config {

struct Flag {
    std::string name;  ///< without dashes
    std::string value;
};

/// Splits a command line into the registry's settings, `config`, and `NAME-file` for each secret. The flags keep their
/// order, and their values are not checked. A switch without a value is "on".
Result<std::vector<Flag>> parse_flags(const Registry& registry, const std::vector<std::string>& args);

}  // namespace penumbra::config
