#pragma once

#include <string>

#include "cluster/rights.h"
#include "cql/names/keyspace_map.h"
#include "cql/schema/schema.h"

namespace penumbra::control {

/// What decides about the grants of one cluster, apart from its schema.
struct GrantFacts {
    cluster::OwnRights own;
    std::string record_keyspace;
    bool has_record = false;
    bool reads_client_routes = false;
    bool gets_roles = true;  ///< A move copies roles only to the target.
    cql::KeyspaceMapPtr keyspace_map = nullptr;
};

/// CQL for an administrator of the cluster with the schema `there`: every statement that `penumbra check` would ask for
/// during a move of all of `source`, under comments that name the purpose. Empty if nothing is missing. Pure.
std::string grant_script(const GrantFacts& facts, const cql::Schema& there, const cql::Schema& source);

}  // namespace penumbra::control
