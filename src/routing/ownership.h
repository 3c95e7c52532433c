#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "routing/phase.h"

namespace penumbra::routing {

/// Who owns each object of a cluster on which clients without a login run as Penumbra's own user. The servers' own
/// keyspaces are not listed.
struct Ownership {
    /// A view is a table, and an aggregate is a function.
    enum class Kind : std::uint8_t { keyspace, table, index, type, function };
    enum class Owner : std::uint8_t {
        nobody,
        penumbra,
        shared,  ///< a keyspace or type of Penumbra's on which other people's objects depend
        others,
    };
    /// The kind, the keyspace and the name. A keyspace has no further name.
    using Name = std::tuple<Kind, std::string, std::string>;

    Side side = Side::target;
    std::map<Name, Owner, std::less<>> owners = {};

    Owner of(Kind kind, std::string_view keyspace, std::string_view name = {}) const {
        const auto found = owners.find(std::tuple(kind, keyspace, name));
        return found == owners.end() ? Owner::nobody : found->second;
    }
    /// Of two owners, the one that allows less stays.
    void add(Name name, Owner owner) {
        auto& known = owners[std::move(name)];
        known = std::max(known, owner);
    }
    bool operator==(const Ownership&) const = default;
};
using OwnershipPtr = std::shared_ptr<const Ownership>;

/// The name of an object without the quotes and argument types that a server prints.
std::string bare_object_name(std::string_view printed);

}  // namespace penumbra::routing
