#pragma once

#include <span>
#include <string>
#include <vector>

#include "control/model/ownership.h"
#include "routing/ownership.h"

/// Decides which objects Penumbra's own user may reach for a client without a login. Pure.
namespace penumbra::control {

struct OwnerFacts {
    const TableRecords& tables;
    const ServiceRecord& service;
    std::span<const Migration* const> migrations;
    Schemas schemas;
    bool is_source_retired = false;
};

/// The keys of the target's keyspaces, types and functions that came from the source. ServiceRecord::target_objects
/// must have them before the source is gone.
std::vector<std::string> keys_to_keep(OwnerFacts facts);

/// On the target, the TableRecords and ServiceRecord::target_objects decide. On the source, Penumbra owns what a
/// migration names or the target has too. A view, an index and a CDC log have the owner of their table.
routing::OwnershipPtr ownership_on(routing::Side side, OwnerFacts facts);

}  // namespace penumbra::control
