#pragma once

#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "control/model/migration.h"
#include "cql/schema/schema.h"
#include "sync/evidence/key_only_rows.h"
#include "sync/evidence/observations.h"

namespace penumbra::control {

/// When a row of a table was last seen to end on the source by a lifetime that no SELECT shows, and was ended on the
/// target as well (sync::RowWatch). In memory only. Any thread.
class EndedRows {
  public:
    using Tables = std::map<std::string, WallMicros>;

    void note(routing::ScopeId scope, const std::string& table, WallMicros at) {
        const std::lock_guard lock(mutex_);
        last_[scope][table] = at;
    }
    Tables of(routing::ScopeId scope) const {
        const std::lock_guard lock(mutex_);
        const auto found = last_.find(scope);
        return found == last_.end() ? Tables() : found->second;
    }

  private:
    mutable std::mutex mutex_;
    std::map<routing::ScopeId, Tables> last_;
};

/// Tables of a migration in target_primary of which copied rows may still be about to end on the source, a sentence
/// each. Once the source is let go such a row would stay on the target for good.
///
/// Known where the table has a default_time_to_live and rows that are their key alone, by its columns or as the copy
/// has `observed`. Elsewhere what has ended tells: if the last row ended some time after the switch, the same time
/// again without another one is taken for the end.
std::vector<std::string> open_lifetimes(const cql::Schema& source, const Migration& migration,
                                        const routing::TenantColumns& tenant_column, const EndedRows::Tables& ended,
                                        const sync::Observations& observed, WallMicros now);

/// Why copied rows of a migration in target_primary may outlive their TTL there, as a phrase. Empty if none do.
std::string overdue_expiry(const Migration& migration, const sync::KeyOnlyRows& rows, WallMicros now);

}  // namespace penumbra::control
