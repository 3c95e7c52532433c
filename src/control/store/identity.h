#pragma once

#include <filesystem>
#include <string>

#include "base/log.h"
#include "cluster/topology.h"

namespace penumbra::control {

/// What the source calls itself, in the file `identity` of the state directory. Applications know their cluster by
/// these names, have the data centre in their settings, and some refuse another: they stay when the target answers and
/// when the source is gone. Control shard.
class Identity {
  public:
    /// What `directory` remembers; nothing in one that is new.
    explicit Identity(const std::filesystem::path& directory);

    /// The source answered. It keeps the first rack of a data centre, for each node may have another.
    void learn(const cluster::Topology& source);

    /// Empty: not known yet.
    const std::string& cluster_name() const { return cluster_name_; }
    const std::string& datacenter() const { return datacenter_; }
    const std::string& rack() const { return rack_; }

  private:
    std::filesystem::path file_;
    Log log_{"penumbra"};
    std::string cluster_name_, datacenter_, rack_;
};

}  // namespace penumbra::control
