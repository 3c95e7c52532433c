#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace penumbra::control {

/// How a state recognises its own entries in the clusters' record. See record/README.md.
struct StateIdentity {
    std::string id = {};          ///< a backup has the same; empty until the first start
    std::int64_t generation = 0;  ///< grows when a restored state takes over
    /// The last version of its entry, or 0. A version is the time of its write, unless an earlier one is later.
    std::uint64_t serial = 0;
    /// The last few versions, oldest first. Each is stored before a cluster gets it. A rebuild empties the list.
    std::vector<std::uint64_t> serials = {};
    bool is_restored = false;  ///< it comes from a backup, and has not taken over yet
    bool is_imposed = false;   ///< the operator has accepted that backup's phases
    std::string stopped = {};  ///< why this state must not use the clusters any more
    /// By Side: the last mark of a state that has served its shadowed tables.
    std::array<std::string, 2> bypasses = {};
    /// By scope_key(): the moved migrations that the record had at a takeover, and that this state lacks.
    std::map<std::string, std::string> missing = {};

    bool operator==(const StateIdentity&) const = default;
};

}  // namespace penumbra::control
