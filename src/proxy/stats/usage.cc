#include "proxy/stats/usage.h"

#include <algorithm>
#include <functional>
#include <string_view>

#include "base/capacities.h"

namespace penumbra::proxy {

namespace {

template <class Entries>
auto& entry_within(std::size_t limit, Entries& entries, const typename Entries::key_type& key) {
    if (entries.size() >= limit && !entries.contains(key))
        entries.erase(std::ranges::min_element(entries, {}, [](const auto& entry) { return entry.second.seen_at; }));
    return entries[key];
}

}  // namespace

void Usage::touch(Sighting& entry, SteadyTime at) {
    entry.seen_at = std::max(entry.seen_at, at);
    entry.version = ++version_;
}

void Usage::add_statement(std::uint64_t shape, UsedStatement statement, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    auto& entry = entry_within(capacities().statement_shapes, statements_, shape);
    // The same pointer lets the gate keep its verdict.
    if (!entry.statement) {
        entry.statement = std::make_shared<const UsedStatement>(std::move(statement));
        ++additions_;
    }
    touch(entry, now);
    const auto difference = incidents_.find(Incident::key_of(Incident::Kind::differs, routing::Side::target, shape));
    if (difference == incidents_.end()) return;
    touch(difference->second, now);
    difference->second.incident.seen_at = difference->second.seen_at;
}

void Usage::add_incident(Incident incident) {
    constexpr std::size_t kMaxIncidentText = 1024;
    for (auto* text : {&incident.statement, &incident.detail}) {
        if (text->size() <= kMaxIncidentText) continue;
        // The stored form is JSON, so the cut must not split a character.
        auto end = kMaxIncidentText;
        while (end > 0 && (static_cast<unsigned char>((*text)[end]) & 0xC0U) == 0x80U) --end;
        text->resize(end);
    }
    const std::lock_guard lock(mutex_);
    auto& entry = entry_within(kMaxIncidents, incidents_, incident.key());
    if (entry.version == 0) ++additions_;
    touch(entry, incident.seen_at);
    entry.incident = std::move(incident);
    entry.incident.seen_at = entry.seen_at;
}

void Usage::add_login(std::uint64_t id, const std::string& user, const Logins& logins, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    auto& entry = entry_within(capacities().users, logins_, id);
    entry.user = user;
    entry.logins = logins;
    touch(entry, now);
}

void Usage::add_permission(const std::string& user, UsedPermission permission, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    auto& entry = entry_within(capacities().users, users_, user);
    const auto [known, is_new] = entry.permissions.try_emplace(std::move(permission), now);
    known->second = std::max(known->second, now);
    if (is_new) ++additions_;
    touch(entry, now);
}

void Usage::merge(const UsageRecord& record) {
    for (const auto& one : record.statements) add_statement(one.shape, *one.statement, one.seen_at);
    for (const auto& one : record.incidents) add_incident(one);
    for (const auto& one : record.logins) add_login(one.id, one.user, one.logins, one.seen_at);
    for (const auto& user : record.users) {
        for (const auto& [permission, seen_at] : user.permissions) add_permission(user.name, permission, seen_at);
    }
}

Usage::Snapshot Usage::of(const std::set<UsedTable>& tables, SteadyTime since) const {
    Snapshot found;
    const std::lock_guard lock(mutex_);
    for (const auto& [shape, entry] : statements_) {
        if (entry.seen_at >= since && tables.contains(entry.statement->table))
            found.statements.push_back(entry.statement);
    }
    for (const auto& [key, entry] : incidents_) {
        if (entry.seen_at >= since && tables.contains(entry.incident.table)) found.incidents.push_back(entry.incident);
    }
    std::unordered_multimap<std::string_view, std::uint64_t> passwords;
    for (const auto& [id, login] : logins_) {
        if (login.seen_at >= since) passwords.emplace(login.user, id);
    }
    for (const auto& [name, entry] : users_) {
        std::vector<UsedPermission> used;
        for (const auto& [permission, seen_at] : entry.permissions) {
            if (seen_at >= since && tables.contains(permission.table)) used.push_back(permission);
        }
        if (used.empty()) continue;
        const auto [first, last] = passwords.equal_range(name);
        for (auto at = first; at != last; ++at) {
            const auto& login = logins_.at(at->second);
            found.users.push_back({at->second, name, login.logins, used, login.seen_at});
        }
        // Only the mechanism PLAIN shows a name.
        if (first == last && !name.empty())
            found.users.push_back({std::hash<std::string>()(name), name, {}, std::move(used), entry.seen_at});
    }
    return found;
}

UsageRecord Usage::changes_after(std::uint64_t version) const {
    UsageRecord record;
    const std::lock_guard lock(mutex_);
    record.version = version_;
    if (version == version_) return record;
    for (const auto& [shape, entry] : statements_) {
        if (entry.version > version) record.statements.push_back({shape, entry.statement, entry.seen_at});
    }
    for (const auto& [key, entry] : incidents_) {
        if (entry.version > version) record.incidents.push_back(entry.incident);
    }
    for (const auto& [id, entry] : logins_) {
        if (entry.version > version) record.logins.push_back({id, entry.user, entry.logins, entry.seen_at});
    }
    for (const auto& [name, entry] : users_) {
        if (entry.version > version)
            record.users.push_back({name, {entry.permissions.begin(), entry.permissions.end()}});
    }
    return record;
}

std::vector<UsageRecord::Login> Usage::logins() const {
    const std::lock_guard lock(mutex_);
    std::vector<UsageRecord::Login> all;
    all.reserve(logins_.size());
    for (const auto& [id, entry] : logins_) all.push_back({id, entry.user, entry.logins, entry.seen_at});
    return all;
}

std::uint64_t Usage::additions() const {
    const std::lock_guard lock(mutex_);
    return additions_;
}

}  // namespace penumbra::proxy
