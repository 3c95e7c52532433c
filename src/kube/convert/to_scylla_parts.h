#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kube/convert/convert.h"

namespace penumbra::kube {

// Parts of convert_to_scylla that stand alone.

/// The `config` of a Secret in the same input, parsed.
std::optional<Node> read_config_secret(const Input& input, std::string_view secret_name,
                                       std::string_view name_space);
/// Where Medusa puts the backups of a namespace, as ScyllaDB Manager writes it; empty when the input does not say.
std::string medusa_location(const Input& input, std::string_view name_space);
/// Reaper and Medusa objects that belong to datacenter `dc`, in its namespace, become repair and backup tasks of ScyllaDB Manager.
void convert_reaper_and_medusa(const Input& input, const std::string& dc, const std::string& name_space,
                               Report& report, Node& repairs, Node& backups,
                               const std::string& backup_location);
/// Puts the named keys first, in this order.
void order_keys(Node& map, std::initializer_list<std::string_view> first);

}  // namespace penumbra::kube
