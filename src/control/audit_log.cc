#include "control/audit_log.h"

#include <algorithm>
#include <cstdint>

namespace penumbra::control {

Task<Status> AuditLog::append(AuditEntry entry) {
    auto stored = co_await book_.on_store(&StateStore::begin_audit, entry);
    if (!stored) co_return fail(stored.error().in("the audit log"));
    co_return ok();
}

Task<void> AuditLog::record(AuditEntry entry) {
    auto stored = co_await book_.on_store(&StateStore::begin_audit, entry);
    if (!stored)
        log_.error("cannot write a command to the audit log",
                   {kv("command", entry.command), kv("error", stored.error())});
}

Task<void> AuditLog::record_rules(AcceptedRules rules, WallMicros since) {
    const std::string unset = "the default";
    const auto turn = co_await rule_turns_.take(SIZE_MAX);
    const auto entries = co_await book_.on_store(&StateStore::audit, std::string(), SIZE_MAX);
    if (!entries) {
        log_.error("cannot write the settings to the audit log", {kv("error", entries.error())});
        co_return;
    }
    for (const auto& rule : rules) {
        auto entry = done_entry(std::string(kRuleCommand) + rule.first, {});
        entry.at = since;
        entry.reason = rule.second.empty() ? unset : rule.second;
        const auto last = std::ranges::find(*entries, entry.command, &AuditEntry::command);
        if (entry.reason != (last == entries->end() ? unset : last->reason)) co_await record(std::move(entry));
    }
}

Task<Result<std::vector<AuditEntry>>> AuditLog::concerning(std::string migration) {
    AWAIT_VALUE(auto entries, book_.on_store(&StateStore::audit, migration, SIZE_MAX));
    AWAIT_VALUE(const auto shared, book_.on_store(&StateStore::audit, std::string(), SIZE_MAX));
    entries.insert(entries.end(), shared.begin(), shared.end());
    std::ranges::sort(entries, {}, &AuditEntry::id);
    co_return entries;
}

Task<Result<std::vector<AuditEntry>>> AuditLog::of(std::string migration, std::size_t limit) {
    const auto found = book_.lookup(migration);
    const auto name = found ? found.value().name : migration;
    AWAIT_VALUE(auto entries, book_.on_store(&StateStore::audit, name, limit));
    if (entries.empty() && !found) co_return fail(found.error());
    co_return entries;
}

Task<Result<std::vector<AuditEntry>>> AuditLog::all(std::size_t limit) {
    co_return co_await book_.on_store(&StateStore::audit, std::nullopt, limit);
}

}  // namespace penumbra::control
