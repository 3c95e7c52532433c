#pragma once

#include "kube/convert/convert.h"
#include "kube/convert/mapper.h"

namespace penumbra::kube {

/// CPUs and memory of a rack's nodes: what the options say, else what Cassandra's container asks for today.
Node rack_resources(const ConvertOptions& options, Mapper& map);

/// Disk of a rack's nodes: what the options say, else what a Cassandra node has today. `nodes_before` and `nodes_after`
/// are for the sum, which is never made smaller without a word.
Node rack_storage(const ConvertOptions& options, std::int64_t nodes_before, std::int64_t nodes_after, Mapper& map);

}  // namespace penumbra::kube
