#include "control/checks/restore_check.h"

#include <algorithm>
#include <utility>

#include "control/checks/scope_rows.h"
#include "control/model/overlaps.h"

namespace penumbra::control {

using Look = ServiceRecord::Look;

Task<Status> RestoreCheck::begin(bool is_state_empty, AuditLog* audit) {
    auto& record = book_.service;
    if (is_state_empty && surroundings_.sessions[1]) record.first_look = Look::due;
    if (record.first_look == Look::over) co_return ok();
    if (options_.default_phase == routing::Phase::source_only && options_.force_reason.empty()) {
        co_await advance_first_look(FirstLook::kAtStart);
    } else {
        // The operator has named the phase.
        if (!record.unconfirmed.empty()) {
            auto entry = done_entry("confirm", {}, "--phase");
            entry.to = options_.default_phase;
            entry.forced = !options_.force_reason.empty();
            entry.reason = options_.force_reason;
            AWAIT_OK(audit->append(std::move(entry)));
        }
        record.unconfirmed.clear();
        record.first_look = Look::over;
    }
    co_return co_await book_.flush();
}

Task<void> RestoreCheck::advance_first_look(Nanos duration) {
    auto& record = book_.service;
    if (record.first_look == Look::due && surroundings_.source.is_up() && surroundings_.target.is_up()) {
        const std::function<bool(const cql::Table&)> is_explained = [this](const cql::Table& table) {
            return std::ranges::any_of(book_.all(), [&table](const auto& one) {
                return has_ever_begun(one.second) && one.second.scope.names(table);
            });
        };
        auto moved = co_await first_look_.advance(Deadline::in(Shard::here().clock(), duration), is_explained);
        // A migration that was created meanwhile would copy the stale rows over the later ones.
        for (const auto& [id, migration] : book_.all()) {
            const auto reaches = std::bind_front(&routing::Scope::reaches_keyspace, &migration.scope);
            if (!has_ever_begun(migration) && std::ranges::any_of(moved, reaches))
                book_.note(id, event::StateRestored{"the state began empty", false});
        }
        record.unconfirmed.merge(moved);
        if (first_look_.is_done()) record.first_look = Look::done;
    }
    if (record.first_look == Look::done && record.unconfirmed.empty()) record.first_look = Look::over;
}

void RestoreCheck::see_schema() {
    const auto schema = surroundings_.target.schema();
    if (!schema || book_.service.first_look == Look::over) return;
    std::erase_if(book_.service.unconfirmed, [&](const std::string& name) { return !schema->has_keyspace(name); });
}

Task<bool> RestoreCheck::is_absent(routing::Scope scope, Deadline by) {
    return is_seen_empty(&surroundings_.target, std::move(scope), options_.tenant_column, by);
}

void RestoreCheck::confirm_keyspaces() {
    const auto has_migration = [this](const std::string& keyspace) {
        const routing::Scope all{.allow = {routing::TablePattern::parse(keyspace + ".*").value()}};
        return std::ranges::any_of(book_.all(), [&](const auto& one) { return one.second.scope.overlaps(all); });
    };
    auto& keyspaces = book_.service.unconfirmed;
    const auto source = surroundings_.source.schema();
    std::vector<std::string> suspects;
    std::ranges::copy_if(keyspaces, std::back_inserter(suspects), [&](const std::string& keyspace) {
        // The first look has evidence for each keyspace by itself.
        return book_.service.first_look == Look::over && !absent_.contains(keyspace) &&
               (!source || source->has_keyspace(keyspace));
    });
    if (std::ranges::any_of(suspects, has_migration)) return;
    // The keyspaces of other applications on a shared target must not close those that are being migrated.
    for (const auto& keyspace : absent_) {
        if (suspects.empty() || has_migration(keyspace)) keyspaces.erase(keyspace);
    }
}

Task<bool> RestoreCheck::poll() {
    constexpr Nanos kInterval = Seconds(3);
    const auto& clock = Shard::here().clock();
    const auto schema = surroundings_.target.schema();
    if (!schema || !surroundings_.target.is_up() || clock.now() < next_look_) co_return false;

    auto& keyspaces = book_.service.unconfirmed;
    const auto before = keyspaces;
    co_await advance_first_look(options_.probe_timeout);
    // A keyspace that the target lacks has not moved there.
    if (keyspaces.erase("") > 0) {
        for (const auto& table : user_tables({nullptr, schema})) keyspaces.insert(table.first);
    }
    if (std::exchange(absent_in_, book_.epoch) != book_.epoch) absent_.clear();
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
            rest.deny = book_.foreign();
            const bool is_confirmed = co_await is_absent(std::move(rest), by);
            if (is_confirmed) absent_.insert(*keyspace);
        } else if (const auto* migration = book_.find(std::get<routing::ScopeId>(one))) {
            const bool is_confirmed = co_await is_absent(migration->scope, by);
            if (is_confirmed && epoch == book_.epoch)
                book_.note(std::get<routing::ScopeId>(one), event::PhaseConfirmed{});
        }
    }
    if (absent_in_ == book_.epoch) confirm_keyspaces();
    std::erase_if(absent_, [&](const std::string& keyspace) { return !keyspaces.contains(keyspace); });
    next_look_ = clock.now() + kInterval;
    co_return keyspaces != before;
}

}  // namespace penumbra::control
