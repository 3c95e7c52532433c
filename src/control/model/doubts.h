#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "sync/rows/extent.h"

namespace penumbra::control {

/// Rows that no read has found equal since something happened.
struct Doubt {
    /// What is known about the clusters, the gravest first. It decides what an automatic repair may do.
    enum class Cause : std::uint8_t {
        unknown,       ///< The shadow may lack writes, or have another writer's. A repair keeps its newer values.
        shadow_lost,   ///< The primary has every acknowledged write, so a repair may overwrite the shadow.
        differs,       ///< A verify has left differences. Only an operator repairs them.
        unexplained,   ///< No event accounts for a difference, as after a first copy. A verify only compares.
        primary_lost,  ///< The shadow has every acknowledged write, and may be their only copy.
        in_flight,     ///< Both clusters have every acknowledged write. One may have an unacknowledged one.
    };

    Cause cause = Cause::unknown;
    std::string why = {};
    sync::Extent rows = sync::Extent::all();
    std::int64_t since = 0;  ///< microseconds, by the wall clock
    /// The rows stand for all others: a difference in them puts every row in doubt.
    bool is_sample = false;
    bool precedes_verify = false;  ///< the last verify began after this doubt
    /// Single replicas may lack rows that others have, so the verify reads at ALL.
    bool is_of_replicas = false;
    /// The cluster may lack rows from before the shadowing: it has lost a witness, or restarted before it synced them.
    bool is_of_old_rows = false;
    /// Reads do not repair these replicas. Only a verify that an operator has started counts against the doubt.
    bool needs_operator = false;
    /// Only SyncRecord::bypasses have caused it, so it ends when the operator has listed those clients.
    bool is_of_clients = false;

    bool leaves_shadow_whole() const { return cause >= Cause::primary_lost; }
    bool operator==(const Doubt&) const = default;
};

/// The doubts of one migration, the gravest first. Doubts of one kind merge, so the list is short. Pure.
class Doubts {
  public:
    /// Ignores a doubt without rows.
    void add(Doubt doubt);
    /// Applies `change` to each doubt. It may take all rows away.
    template <class Change>
    void update(Change change) {
        for (auto& doubt : std::exchange(list_, {})) {
            change(doubt);
            add(std::move(doubt));
        }
    }

    bool empty() const { return list_.empty(); }
    auto begin() const { return list_.begin(); }
    auto end() const { return list_.end(); }
    /// The gravest doubt with one of these causes, or null.
    const Doubt* find(std::initializer_list<Doubt::Cause> causes) const;
    /// The gravest doubt that Penumbra resolves by itself, or null. That is any but `differs` and `needs_operator`.
    const Doubt* open() const;
    bool leave_shadow_whole() const { return empty() || list_.front().leaves_shadow_whole(); }
    sync::Extent rows() const;
    sync::Extent rows(std::initializer_list<Doubt::Cause> causes) const;
    bool operator==(const Doubts&) const = default;

  private:
    std::vector<Doubt> list_;
};

}  // namespace penumbra::control
