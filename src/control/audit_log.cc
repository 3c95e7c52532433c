#include "control/audit_log.h"

#include <utility>

namespace penumbra::control {

Task<Status> AuditLog::append(AuditEntry entry) {
    auto stored_task =
        book_.on_store([entry = std::move(entry)](StateStore& store) { return store.begin_audit(entry); });
    auto stored = co_await std::move(stored_task);
    if (!stored) co_return fail(stored.error().in("the audit log"));
    co_return ok();
}

Task<void> AuditLog::record(AuditEntry entry) {
    auto stored_task = book_.on_store([entry](StateStore& store) { return store.begin_audit(entry); });
    auto stored = co_await std::move(stored_task);
    if (!stored)
        log_.error("cannot write a command to the audit log",
                   {kv("command", entry.command), kv("error", stored.error())});
}

Task<Result<std::vector<AuditEntry>>> AuditLog::of(std::string migration, std::size_t limit) {
    const auto found = book_.lookup(migration);
    const auto name = found ? found.value().name : migration;
    auto read_task = book_.on_store([name, limit](StateStore& store) { return store.audit(name, limit); });
    AWAIT_VALUE(auto entries, std::move(read_task));
    if (entries.empty() && !found) co_return fail(found.error());
    co_return entries;
}

Task<Result<std::vector<AuditEntry>>> AuditLog::all(std::size_t limit) {
    auto read_task = book_.on_store([limit](StateStore& store) { return store.audit(std::nullopt, limit); });
    auto read = co_await std::move(read_task);
    co_return read;
}

}  // namespace penumbra::control
