#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "kube/convert/convert.h"

namespace penumbra::kube {

/// The objects of all conversions of one run, in the order in which they are to be applied. Each name stands there
/// once: of two objects with one name the API server would keep the later.
class Results {
  public:
    struct NameClash {
        std::string taken;
        std::string free;  ///< no longer than the other, so that it fits wherever that did
    };
    /// Whether an earlier result has the name of this conversion's cluster.
    std::optional<NameClash> clash_of(const Conversion& conversion) const;
    /// Takes the conversion's objects over. The conversion's report says what could not stand beside the others.
    void add(Conversion& conversion);

    const std::vector<Node>& objects() const { return objects_; }

  private:
    /// The object's name, with a number when an earlier object of its kind and namespace has it.
    std::string free_name(const Node& object) const;
    bool shares_node_config(Node& object, Report& report);

    std::vector<Node> objects_;
    std::map<std::string, std::size_t> places_;  ///< by kind, namespace and name
    std::vector<std::size_t> node_configs_;
};

}  // namespace penumbra::kube
