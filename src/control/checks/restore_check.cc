#include "control/checks/restore_check.h"

#include <algorithm>

#include "control/checks/scope_rows.h"
#include "control/model/overlaps.h"

namespace penumbra::control {

Task<bool> RestoreCheck::is_absent(routing::Scope scope, Deadline by) {
    return is_seen_empty(&surroundings_.target, std::move(scope), options_.tenant_column, by);
}

Task<bool> RestoreCheck::poll() {
    constexpr Nanos kInterval = Seconds(3);
    const auto& clock = Shard::here().clock();
    const auto schema = surroundings_.target.schema();
    if (!schema || !surroundings_.target.is_up() || clock.now() < next_look_) co_return false;

    auto& keyspaces = book_.service.unconfirmed;
    const auto before = keyspaces;
    // A keyspace that the target lacks has not moved there.
    if (keyspaces.erase("") > 0) {
        for (const auto& table : user_tables({nullptr, schema})) keyspaces.insert(table.first);
    }
    std::vector<std::variant<routing::ScopeId, std::string>> open(keyspaces.begin(), keyspaces.end());
    for (const auto& [id, migration] : book_.all()) {
        if (migration.sync.is_unconfirmed && migration.phase == routing::Phase::source_only) open.emplace_back(id);
    }
    if (open.empty()) co_return keyspaces != before;

    // A table that is too large must not always take the time of the others.
    std::ranges::rotate(open, open.begin() + static_cast<std::ptrdiff_t>(looks_++ % open.size()));
    const auto by = Deadline::in(clock, options_.probe_timeout);
    for (const auto& one : open) {
        if (by.passed(clock.now())) break;
        const auto epoch = book_.epoch;
        if (const auto* keyspace = std::get_if<std::string>(&one)) {
            routing::Scope rest{.allow = {routing::TablePattern::parse(*keyspace + ".*").value()}, .is_rest = true};
            rest.except = left_out_by(rest, std::nullopt, book_.all());
            const bool is_confirmed = co_await is_absent(std::move(rest), by);
            if (is_confirmed && epoch == book_.epoch) keyspaces.erase(*keyspace);
        } else if (const auto* migration = book_.find(std::get<routing::ScopeId>(one))) {
            const bool is_confirmed = co_await is_absent(migration->scope, by);
            if (is_confirmed && epoch == book_.epoch)
                book_.note(std::get<routing::ScopeId>(one), event::PhaseConfirmed{});
        }
    }
    next_look_ = clock.now() + kInterval;
    co_return keyspaces != before;
}

}  // namespace penumbra::control
