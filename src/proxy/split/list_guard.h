#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "cql/schema/schema.h"
#include "proxy/plan/binder.h"

namespace penumbra::proxy {

/// The form in which a write can be replayed although it adds list elements, which a repeat would double. The replay
/// sends `repeatable`. It then sends the write itself if there are probes and none of them returns a row.
struct ListGuard {
    cql::BoundText repeatable;           ///< the write with empty lists
    std::vector<cql::BoundText> probes;  ///< one SELECT for each list, which looks for its first new element
};

/// Nothing if only a server can evaluate a list. `edits` apply to the write. The result binds values in `storage`.
std::optional<ListGuard> guard_lists(const cql::Statement& write, const cql::Table& table, const Binder& binder,
                                     const std::vector<Binder::Edit>& edits, std::deque<Bytes>& storage);

}  // namespace penumbra::proxy
