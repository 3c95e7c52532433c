#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kube/yaml/quantity.h"
#include "kube/yaml/yaml.h"

namespace penumbra::kube {

// What the rules of both operators' objects share.

std::optional<Quantity> quantity_at(const Node& node, std::string_view path);
void check_names(const Node& root, Diagnostics& out);
/// Names of resources, and requests above limits, which the API server refuses whatever the operator thinks.
void check_resources(const Node& resources, const std::string& path, Diagnostics& out);
void check_unique_names(const Node& list, const std::string& path, std::string_view what, Diagnostics& out);

}  // namespace penumbra::kube
