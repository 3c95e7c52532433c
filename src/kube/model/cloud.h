#pragma once

#include <string_view>
#include <vector>

#include "kube/yaml/yaml.h"

namespace penumbra::kube {

enum class Cloud : std::uint8_t { unknown, aws, gcp, azure };
std::string_view to_string(Cloud cloud);

/// The cloud that a zone or region (`europe-west1-b`) or an instance type (`i8g.2xlarge`) belongs to by its form.
Cloud cloud_of_name(std::string_view name);
/// The cloud that a datacenter runs in, by what it says of its workers and, failing that, of its disks and images.
Cloud cloud_of_datacenter(const Node& datacenter);

}  // namespace penumbra::kube
