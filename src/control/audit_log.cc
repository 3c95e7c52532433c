#include "control/audit_log.h"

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
