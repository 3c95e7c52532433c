#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "kube/yaml/yaml.h"

namespace penumbra::kube {

/// Labels that the workers of a rack must have, one value for each key, so that one worker can meet them all: what is
/// set later wins.
class WorkerLabels {
  public:
    /// False when the label is left out: it names today's workers (their pool, their instance type), and ScyllaDB gets
    /// workers of its own.
    bool set(std::string_view key, std::string_view value);
    /// As node affinity expressions, in the order in which the keys came first.
    std::vector<Node> requirements() const;

  private:
    std::vector<std::pair<std::string, std::string>> labels_;
};

/// Adds label requirements to every term of a placement's required node affinity.
void merge_affinity(Node& placement, const std::vector<Node>& requirements);
/// Merges an Affinity of the source into a placement. Required node terms are alternatives, so they multiply; pod rules
/// and preferences are appended. Returns what was left out: keys of expressions that name today's workers or contradict
/// the placement, since no worker could have met both, and rules about Cassandra's pods.
std::vector<std::string> merge_source_affinity(Node& placement, const Node& affinity);

}  // namespace penumbra::kube
