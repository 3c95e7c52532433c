#pragma once

#include "kube/convert/mapper.h"

namespace penumbra::kube {

/// `volumes` and `volumeMounts` of every rack: what the user mounts into Cassandra's container. What K8ssandra mounts
/// there for its own parts goes away with them, and a pod that waits for it never starts.
Node rack_volumes(Mapper& map);

/// Whether a label, annotation or object of this name belongs to cass-operator or K8ssandra.
bool belongs_to_another_operator(std::string_view name);

}  // namespace penumbra::kube
