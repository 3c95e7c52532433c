#include "proxy/stats/usage.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <string_view>

#include "base/capacities.h"
#include "base/utf8.h"
#include "cql/language/parser.h"

namespace penumbra::proxy {

namespace {

constexpr std::chrono::hours kNewsAfter{1};

std::size_t count_of(const UsedStatement& statement) {
    constexpr std::size_t kBytesPerCount = 512;
    return 1 + statement.text.size() / kBytesPerCount;
}

}  // namespace

void Usage::set_window(Nanos window) {
    const std::lock_guard lock(mutex_);
    window_ = window;
}

void Usage::touch(Sighting& entry, SteadyTime at) {
    entry.version = ++version_;
    if (entry.seen_at < at - kNewsAfter) announce(entry);
    entry.seen_at = std::max(entry.seen_at, at);
}

void Usage::touch(TableEntry& table, Sighting& entry, SteadyTime at) {
    touch(entry, at);
    table.version = entry.version;
    table.news_version = std::max(table.news_version, entry.news_version);
}

void Usage::announce(Sighting& entry) {
    news_version_ = entry.news_version = entry.version;
    news_.notify();
}

bool Usage::sweep(SteadyTime now) {
    if (now < sweep_at_) return false;
    sweep_at_ = now + Seconds(1);
    const auto since = window_ ? now - *window_ : SteadyTime::min();
    const auto is_old = [since](const auto& one) { return one.second.seen_at < since; };
    for (auto& [name, table] : tables_) {
        for (const auto& one : table.statements) statement_count_ -= is_old(one) ? count_of(*one.second.statement) : 0;
        std::erase_if(table.statements, is_old);
        permission_count_ -= std::erase_if(table.permissions, is_old);
    }
    std::erase_if(tables_,
                  [](const auto& one) { return one.second.statements.empty() && one.second.permissions.empty(); });
    std::erase_if(logins_, is_old);
    std::erase_if(incidents_, is_old);
    std::erase_if(gaps_, is_old);
    std::erase_if(demands_, is_old);
    return true;
}

void Usage::drop_largest_table() {
    const auto most =
        std::ranges::max_element(tables_, {}, [](const auto& one) { return one.second.statements.size(); });
    if (most == tables_.end() || most->second.statements.empty()) return;
    auto seen_at = SteadyTime::min();
    for (const auto& [shape, entry] : most->second.statements) {
        count_exceeded(Capacity::unchecked_statements);
        statement_count_ -= count_of(*entry.statement);
        seen_at = std::max(seen_at, entry.seen_at);
    }
    most->second.statements.clear();
    add_gap({UsageGap::Kind::statements, most->first, seen_at});
}

void Usage::add_gap(UsageGap gap) {
    constexpr std::size_t kMaxGaps = 16'384;
    if (gaps_.size() >= kMaxGaps && !gaps_.contains({gap.kind, gap.table})) gap.table = {};
    auto& entry = gaps_[{gap.kind, std::move(gap.table)}];
    touch(entry, gap.seen_at);
    // A restart may end the overflow, so the stored time of a lasting gap must stay recent.
    if (entry.announced_at >= gap.seen_at - kNewsAfter) return;
    entry.announced_at = gap.seen_at;
    announce(entry);
}

bool Usage::see_statement(const UsedTable& table, std::uint64_t shape, SteadyTime now) {
    const std::lock_guard lock(mutex_);
    const auto difference = incidents_.find(Incident::key_of(Incident::Kind::differs, routing::Side::target, shape));
    if (difference != incidents_.end()) {
        touch(difference->second, now);
        difference->second.incident.seen_at = difference->second.seen_at;
    }
    const auto found = tables_.find(table);
    if (found == tables_.end()) return false;
    auto& used = found->second;
    const auto entry = used.statements.find(shape);
    if (entry == used.statements.end()) return false;
    touch(used, entry->second, now);
    if (entry->second.is_conditional && now >= used.conditional_at) {
        used.last_conditional = shape;
        used.conditional_at = now;
    }
    return true;
}

void Usage::add_statement(std::uint64_t shape, UsedStatement statement, SteadyTime now) {
    // The same pointer lets the gate keep its verdict.
    if (see_statement(statement.table, shape, now)) return;
    const bool is_conditional = cql::parse(statement.text).conditional();
    const auto count = count_of(statement);
    const auto limit = capacities().statement_shapes + capacities().unchecked_statements;
    const auto is_full = [&] { return statement_count_ + count > limit + restored_count_; };
    const std::lock_guard lock(mutex_);
    if (is_full() && sweep(now) && is_full()) drop_largest_table();
    if (is_full() || statement.text.size() > kMaxText) {
        count_exceeded(Capacity::unchecked_statements);
        return add_gap({UsageGap::Kind::statements, std::move(statement.table), now});
    }
    auto& used = tables_[statement.table];
    auto& entry = used.statements[shape];
    touch(used, entry, now);
    if (entry.statement) return;
    entry.statement = std::make_shared<const UsedStatement>(std::move(statement));
    entry.is_conditional = is_conditional;
    statement_count_ += count;
    if (statement_count_ > capacities().statement_shapes) count_exceeded(Capacity::statement_shapes);
    if (!is_conditional || now < used.conditional_at) return;
    used.last_conditional = shape;
    used.conditional_at = now;
}

void Usage::add_incident(Incident incident) {
    constexpr std::size_t kMaxIncidentText = 1024;
    // The stored form is JSON, so the cut must not split a character.
    for (auto* text : {&incident.statement, &incident.detail})
        text->resize(whole_characters(*text, kMaxIncidentText).size());
    const auto is_full = [this] { return incidents_.size() >= capacities().incidents; };
    const std::lock_guard lock(mutex_);
    if (is_full() && !incidents_.contains(incident.key()) && (!sweep(incident.seen_at) || is_full())) {
        if (incident.kind == Incident::Kind::clock) return;
        count_exceeded(Capacity::incidents);
        return add_gap({UsageGap::Kind::statements, std::move(incident.table), incident.seen_at});
    }
    auto& entry = incidents_[incident.key()];
    touch(entry, incident.seen_at);
    entry.incident = std::move(incident);
    entry.incident.seen_at = entry.seen_at;
}

void Usage::add_login(std::uint64_t id, const std::string& user, const Logins& logins, SteadyTime now) {
    const auto is_full = [this] { return logins_.size() >= capacities().users; };
    const std::lock_guard lock(mutex_);
    if (is_full() && !logins_.contains({user, id}) && (!sweep(now) || is_full())) {
        count_exceeded(Capacity::users);
        return add_gap({UsageGap::Kind::passwords, {}, now});
    }
    auto& entry = logins_[{user, id}];
    entry.logins = logins;
    touch(entry, now);
}

void Usage::remove_login(std::uint64_t id, const std::string& user) {
    const std::lock_guard lock(mutex_);
    logins_.erase({user, id});
}

void Usage::renew_logins(routing::Side side, const std::function<cluster::LoginPtr(const cluster::LoginPtr&)>& derive) {
    const std::lock_guard lock(mutex_);
    for (auto& [key, entry] : logins_) {
        const auto& own = entry.logins[static_cast<std::size_t>(routing::other(side))];
        auto& derived = entry.logins[static_cast<std::size_t>(side)];
        if (own && derived) derived = derive(own);
    }
}

void Usage::add_permission(const std::string& user, const UsedPermission& permission, SteadyTime now) {
    PermissionKey key(user, permission.permission, permission.function);
    const auto is_full = [this] { return permission_count_ >= capacities().user_permissions; };
    const std::lock_guard lock(mutex_);
    const auto table = tables_.find(permission.table);
    const bool is_new = table == tables_.end() || !table->second.permissions.contains(key);
    if (is_new && is_full() && (!sweep(now) || is_full())) {
        count_exceeded(Capacity::user_permissions);
        return add_gap({UsageGap::Kind::permissions, permission.table, now});
    }
    if (is_new) ++permission_count_;
    auto& used = tables_[permission.table];
    touch(used, used.permissions[std::move(key)], now);
}

void Usage::add_demand(const Demand& demand) {
    const auto is_full = [this] { return demands_.size() >= capacities().guardrail_demands; };
    const std::lock_guard lock(mutex_);
    const auto period =
        demand.seen_at.time_since_epoch() / std::max<Nanos>(window_.value_or(Nanos::max()) / 2, Seconds(1));
    DemandKey key(demand.table, demand.user, demand.measure,
                  is_level(demand.measure) ? static_cast<std::int64_t>(demand.amount) : period);
    if (is_full() && !demands_.contains(key) && (!sweep(demand.seen_at) || is_full())) {
        count_exceeded(Capacity::guardrail_demands);
        return add_gap({UsageGap::Kind::statements, demand.table, demand.seen_at});
    }
    auto& entry = demands_[std::move(key)];
    touch(entry, demand.seen_at);
    if (demand.amount <= entry.amount) return;
    entry.amount = demand.amount;
    announce(entry);
}

void Usage::merge(const UsageRecord& record) {
    for (const auto& one : record.demands) add_demand(one);
    for (const auto& one : record.statements) add_statement(one.shape, *one.statement, one.seen_at);
    for (const auto& one : record.incidents) add_incident(one);
    for (const auto& one : record.logins) add_login(one.id, one.user, one.logins, one.seen_at);
    for (const auto& user : record.users) {
        for (const auto& [permission, seen_at] : user.permissions) add_permission(user.name, permission, seen_at);
    }
    const std::lock_guard lock(mutex_);
    for (const auto& gap : record.gaps) add_gap(gap);
}

void Usage::restore(const UsageRecord& record) {
    {
        const std::lock_guard lock(mutex_);
        for (const auto& one : record.statements) restored_count_ += count_of(*one.statement);
    }
    merge(record);
}

Usage::Snapshot Usage::of(std::set<UsedTable> tables, SteadyTime since) const {
    tables.insert(kSystemTables);
    Snapshot found;
    std::map<std::string_view, User> users;
    const std::lock_guard lock(mutex_);
    for (const auto& name : tables) {
        const DemandKey first(name, {}, {}, INT64_MIN);
        for (auto at = demands_.lower_bound(first); at != demands_.end() && std::get<0>(at->first) == name; ++at) {
            const auto& [key, entry] = *at;
            if (entry.seen_at >= since)
                found.demands.push_back({name, std::get<1>(key), std::get<2>(key), entry.amount, entry.seen_at});
        }
        const auto table = tables_.find(name);
        if (table == tables_.end()) continue;
        for (const auto& [shape, entry] : table->second.statements) {
            if (entry.seen_at >= since) found.statements.push_back(entry.statement);
        }
        for (const auto& [key, entry] : table->second.permissions) {
            if (entry.seen_at < since) continue;
            const auto& [user_name, permission, function] = key;
            auto& user = users[user_name];
            user.seen_at = user.permissions.empty() ? entry.seen_at : std::max(user.seen_at, entry.seen_at);
            user.permissions.push_back({name, permission, function});
        }
    }
    for (auto& [name, user] : users) {
        user.name = name;
        const auto before = found.users.size();
        for (auto at = logins_.lower_bound({user.name, 0}); at != logins_.end() && at->first.first == name; ++at) {
            if (at->second.seen_at < since) continue;
            found.users.push_back(
                {at->first.second, user.name, at->second.logins, user.permissions, at->second.seen_at});
        }
        // Only the mechanism PLAIN shows a name.
        if (found.users.size() > before || name.empty()) continue;
        user.id = std::hash<std::string>()(user.name);
        found.users.push_back(std::move(user));
    }
    for (const auto& [key, entry] : incidents_) {
        const bool is_of_tables = entry.incident.kind == Incident::Kind::clock || tables.contains(entry.incident.table);
        if (entry.seen_at >= since && is_of_tables) found.incidents.push_back(entry.incident);
    }
    for (const auto& [key, entry] : gaps_) {
        if (entry.seen_at >= since && (key.second.first.empty() || tables.contains(key.second)))
            found.gaps.push_back({key.first, key.second, entry.seen_at});
    }
    return found;
}

bool Usage::has_conditional_write(const UsedTable& table, SteadyTime since) const {
    const std::lock_guard lock(mutex_);
    for (const auto& name : {table, UsedTable()}) {
        const auto gap = gaps_.find({UsageGap::Kind::statements, name});
        if (gap != gaps_.end() && gap->second.seen_at >= since) return true;
    }
    const auto found = tables_.find(table);
    return found != tables_.end() && found->second.conditional_at > since;
}

UsageRecord Usage::changes_after(std::uint64_t version, Changes which) const {
    const auto has_changed = [&](const Versions& entry) {
        return (which == Changes::all ? entry.version : entry.news_version) > version;
    };
    UsageRecord record;
    const std::lock_guard lock(mutex_);
    record.version = version_;
    if (version == version_) return record;
    std::map<std::string_view, UsageRecord::User> users;
    for (const auto& [name, table] : tables_) {
        if (!has_changed(table)) continue;
        for (const auto& [shape, entry] : table.statements) {
            if (has_changed(entry)) record.statements.push_back({shape, entry.statement, entry.seen_at});
        }
        for (const auto& [key, entry] : table.permissions) {
            const auto& [user, permission, function] = key;
            if (has_changed(entry))
                users[user].permissions.emplace_back(UsedPermission{name, permission, function}, entry.seen_at);
        }
    }
    for (auto& [name, user] : users) record.users.push_back({std::string(name), std::move(user.permissions)});
    for (const auto& [key, entry] : incidents_) {
        if (has_changed(entry)) record.incidents.push_back(entry.incident);
    }
    for (const auto& [key, entry] : logins_) {
        if (has_changed(entry)) record.logins.push_back({key.second, key.first, entry.logins, entry.seen_at});
    }
    for (const auto& [key, entry] : gaps_) {
        if (has_changed(entry)) record.gaps.push_back({key.first, key.second, entry.seen_at});
    }
    for (const auto& [key, entry] : demands_) {
        const auto& [table, user, measure, period] = key;
        if (has_changed(entry)) record.demands.push_back({table, user, measure, entry.amount, entry.seen_at});
    }
    return record;
}

std::vector<UsageRecord::Login> Usage::logins() const {
    const std::lock_guard lock(mutex_);
    std::vector<UsageRecord::Login> all;
    all.reserve(logins_.size());
    for (const auto& [key, entry] : logins_) all.push_back({key.second, key.first, entry.logins, entry.seen_at});
    return all;
}

bool Usage::has_news_after(std::uint64_t version) const {
    const std::lock_guard lock(mutex_);
    return news_version_ > version;
}

bool Usage::has_surplus() const {
    const std::lock_guard lock(mutex_);
    return statement_count_ > capacities().statement_shapes;
}

std::vector<UsageRecord::Statement> Usage::surplus(SteadyTime now) const {
    std::vector<UsageRecord::Statement> due;
    std::size_t count = 0;
    // Request shards take the lock too, so it is released after each table.
    for (std::optional<UsedTable> last;;) {
        const std::lock_guard lock(mutex_);
        count = statement_count_;
        const auto table = last ? tables_.upper_bound(*last) : tables_.begin();
        if (table == tables_.end() || count <= capacities().statement_shapes) break;
        last = table->first;
        for (const auto& [shape, entry] : table->second.statements) {
            if (entry.check_at <= now && shape != table->second.last_conditional)
                due.push_back({shape, entry.statement, entry.seen_at});
        }
    }
    std::ranges::sort(due, {}, &UsageRecord::Statement::seen_at);
    auto end = due.begin();
    for (; end != due.end() && count > capacities().statement_shapes; ++end)
        count -= std::min(count, count_of(*end->statement));
    due.erase(end, due.end());
    return due;
}

void Usage::settle(const UsageRecord::Statement& statement, Verdict verdict, SteadyTime now) {
    constexpr Nanos kAfterHarmful = Seconds(600), kAfterUnknown = Seconds(30);
    const std::lock_guard lock(mutex_);
    const auto table = tables_.find(statement.statement->table);
    if (table == tables_.end()) return;
    auto& statements = table->second.statements;
    const auto found = statements.find(statement.shape);
    if (found == statements.end() || statement.shape == table->second.last_conditional) return;
    auto& entry = found->second;
    if (verdict != Verdict::harmless) {
        entry.check_at = now + (verdict == Verdict::harmful ? kAfterHarmful : kAfterUnknown);
        return;
    }
    statement_count_ -= count_of(*entry.statement);
    restored_count_ =
        std::min(restored_count_, statement_count_ - std::min(statement_count_, capacities().statement_shapes));
    statements.erase(found);
    if (statements.empty() && table->second.permissions.empty()) tables_.erase(table);
}

}  // namespace penumbra::proxy
