#include "proxy/stats/usage.h"

#include <algorithm>

namespace penumbra::proxy {

namespace {

template <class Entries>
void make_room_for(std::uint64_t key, Entries& entries, std::size_t limit) {
    if (entries.size() < limit || entries.contains(key)) return;
    entries.erase(std::ranges::min_element(entries, {}, [](const auto& entry) { return entry.second.seen_at; }));
}

}  // namespace

void Usage::add_statement(std::uint64_t shape, UsedStatement statement, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    make_room_for(shape, statements_, kMaxStatements);
    auto& entry = statements_[shape];
    // The same pointer lets the gate keep its verdict.
    if (!entry.statement) entry.statement = std::make_shared<const UsedStatement>(std::move(statement));
    entry.seen_at = now;
}

void Usage::add_user(std::uint64_t id, const Logins& logins, UsedPermission permission, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    make_room_for(id, users_, kMaxUsers);
    auto& entry = users_[id];
    entry.logins = logins;
    entry.permissions[std::move(permission)] = now;
    entry.seen_at = now;
}

Usage::Snapshot Usage::of(const std::set<UsedTable>& tables, SteadyTime since) const {
    Snapshot found;
    const std::lock_guard lock(mutex_);
    for (const auto& [shape, entry] : statements_) {
        if (entry.seen_at >= since && tables.contains(entry.statement->table))
            found.statements.push_back(entry.statement);
    }
    for (const auto& [id, entry] : users_) {
        User user{id, entry.logins, {}, entry.seen_at};
        for (const auto& [permission, seen_at] : entry.permissions) {
            if (seen_at >= since && tables.contains(permission.first)) user.permissions.push_back(permission);
        }
        if (!user.permissions.empty()) found.users.push_back(std::move(user));
    }
    return found;
}

}  // namespace penumbra::proxy
