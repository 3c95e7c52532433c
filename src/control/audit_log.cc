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
    const auto turn = co_await rule_turns_.take(SIZE_MAX);
    const auto stored = co_await book_.on_store([rules = std::move(rules), since](StateStore& store) -> Status {
        for (const auto& [name, value] : rules) {
            AuditEntry entry;
            entry.at = since;
            entry.command = std::string(kRuleCommand) + name;
            entry.outcome = "done";
            entry.reason = value.empty() ? "the default" : value;
            TRY(store.audit_rule(name, value, entry));
        }
        return ok();
    });
    if (!stored) log_.error("cannot write the settings to the audit log", {kv("error", stored.error())});
}

Task<Result<std::vector<AuditEntry>>> AuditLog::concerning(std::string migration) {
    AWAIT_VALUE(auto entries, book_.on_store(&StateStore::audit, migration, SIZE_MAX));
    for (const auto* owner : {"", "--phase"}) {
        AWAIT_VALUE(const auto shared, book_.on_store(&StateStore::audit, std::string(owner), SIZE_MAX));
        entries.insert(entries.end(), shared.begin(), shared.end());
    }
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
