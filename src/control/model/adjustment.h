#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "routing/phase.h"

namespace penumbra::control {

/// A part of a table's schema that Penumbra has suspended for a move, and how to restore it.
struct Adjustment {
    /// In the order in which they are restored. A vector index requires that CDC is not turned off.
    /// `tombstone_gc` is only ever restored. Its records come from an upgraded state.
    enum class Kind : std::uint8_t { tombstone_gc, cdc, vector_index, index, view };
    routing::Side side = routing::Side::target;
    std::string keyspace = {};
    std::string table = {};
    Kind kind = Kind::tombstone_gc;
    std::string name = {};  ///< of an index or view
    /// Of an index: see cql::Index. Of CDC: a part of the option that shows that it is still Penumbra's.
    std::string target = {};
    std::string restore = {};
    /// The other cluster had it too. If that one has lost it since, an application has dropped it.
    bool is_mirrored = false;

    /// Sorts by cluster, table and kind.
    std::string key() const;
    bool operator==(const Adjustment&) const = default;
};
using Adjustments = std::map<std::string, Adjustment>;  ///< by key()

/// "CDC of shop.orders on the target"
std::string to_string(const Adjustment& adjustment);

}  // namespace penumbra::control
