#pragma once

#include <string>

#include "yaml/read.h"
#include "yaml/text.h"

namespace penumbra::kube {

// Nearly every line of this module works on the tree.
using namespace yaml;

/// Block style, two spaces, comments in place, text quoted only where YAML would read it as something else.
std::string write_yaml(const Node& node);
std::string write_json(const Node& node, int indent = 2);

}  // namespace penumbra::kube
