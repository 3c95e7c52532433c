#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "cluster/topology.h"
#include "cql/schema/schema.h"
#include "sync/rows/extent.h"

namespace penumbra::control {

/// Why a node may lack the latest writes.
enum class NodeTrouble : std::uint8_t {
    returned,   ///< It was silent, restarted or joined a moment ago.
    restarted,  ///< This is news, and so is a node that has replaced another.
    silent,
};

/// The token ranges in which a quorum read may miss an acknowledged write. Pure.
struct Exposure {
    std::map<std::string, sync::TokenSet> ranges = {};  ///< by keyspace
    std::set<std::string> hosts = {};                   ///< their silent and restarted replicas
    /// The ranges that silent nodes of the local data centre expose by themselves.
    std::map<std::string, sync::TokenSet> unanswered = {};

    void add(const Exposure& other);
    /// The part of `rows` that lies in the ranges. All rows stay all.
    sync::Extent within(const sync::Extent& rows) const;
};

/// A range is exposed if a quorum of its replicas in one data centre has trouble, and one of them is silent or has
/// restarted. `troubles` is by host id. `schema` may be null.
Exposure exposure_of(const cluster::Topology& topology, const cql::Schema* schema,
                     const std::set<std::string>& keyspaces, const std::map<std::string, NodeTrouble>& troubles);

}  // namespace penumbra::control
