#include "control/store/table_list.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/inject.h"

namespace penumbra::control {

Task<void> TableList::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

Task<void> TableList::run() {
    const std::array notifiers{&changed_, &pending_ddl_.changed()};
    for (bool is_last = false; !is_last;) {
        // A stop does not wait for an etcd that is down.
        is_last = stop_.requested();
        if (is_last && is_failing_) break;
        const auto seen = Notifier::version_of(notifiers);
        co_await store();
        // An attempt blocks the store's thread while etcd is down.
        if (is_failing_) co_await sleep(Seconds(5), &stop_);
        if (!is_failing_) co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), &stop_);
    }
}

Task<void> TableList::store() {
    constexpr Nanos kListedFor = Seconds(3600);
    const auto now = Shard::here().now();
    auto wanted = INJECT("control.list_no_tables") ? sync::TableKeys() : tables_.all().open;
    for (const auto table : wanted) {
        if (table != sync::kAnyTable) open_at_[table] = now;
    }
    std::erase_if(open_at_, [since = now - kListedFor](const auto& table) { return table.second < since; });
    for (const auto& [table, at] : open_at_) wanted.insert(table);
    // The directory also has the pending schema changes.
    const auto is_pending = [](const auto& change) { return !change.in_flight && !change.is_role_change(); };
    for (const auto side : routing::kSides) {
        if (std::ranges::any_of(pending_ddl_.list(side), is_pending)) wanted.insert(sync::kAnyTable);
    }
    if (wanted == stored_) co_return;
    const auto done = co_await book_.on_store(&StateStore::set_written_tables, wanted);
    stored_ = done ? std::optional(std::move(wanted)) : std::nullopt;
    if (!std::exchange(is_failing_, !done) && is_failing_)
        log_.warn("cannot list the written tables in etcd; retrying", {kv("error", done.error())});
}

}  // namespace penumbra::control
