#include "sync/evidence/key_only_rows.h"

#include <algorithm>
#include <tuple>

namespace penumbra::sync {

bool KeyOnlyRows::KeyOrder::operator()(const RowKey& one, const RowKey& other) const {
    return std::tie(one.token, one.partition, one.clustering) <
           std::tie(other.token, other.partition, other.clustering);
}

void KeyOnlyRows::Rows::set_unlisted(std::int64_t now) {
    if (std::exchange(listing, Listing::needed) == Listing::done) check(Method::scan) = {now};
}

const KeyOnlyRows::Rows* KeyOnlyRows::find(routing::ScopeId scope, const TableName& table) const {
    const auto tables = scopes_.find(scope);
    if (tables == scopes_.end()) return nullptr;
    const auto rows = tables->second.find(table);
    return rows == tables->second.end() ? nullptr : &rows->second;
}

KeyOnlyRows::Rows& KeyOnlyRows::rows_of(routing::ScopeId scope, const TableShape& shape) {
    auto& rows = scopes_[scope][{shape.table().keyspace, shape.table().name}];
    auto columns = shape.partition_key();
    columns.insert(columns.end(), shape.clustering().begin(), shape.clustering().end());
    if (columns != rows.key_columns && !rows.keys.empty()) {
        size_ -= std::exchange(rows.keys, {}).size();
        rows.set_unlisted(rows.check(Method::keys).began_at);
        changed_.notify();
    }
    rows.key_columns = std::move(columns);
    return rows;
}

bool KeyOnlyRows::take_inserted(const TableShape& shape, const RowKey& key) {
    const auto& table = shape.table();
    return inserted_.take(InsertedRows::hash_of(table.keyspace, table.name, key.token, key.clustering));
}

std::vector<RowKey> KeyOnlyRows::add(routing::ScopeId scope, const TableShape& shape, std::vector<RowKey> keys,
                                     std::int64_t now, std::optional<Guess> guess) {
    const std::lock_guard lock(mutex_);
    auto& rows = rows_of(scope, shape);
    if (rows.keys.empty()) rows.check(Method::keys) = {now};
    if (guess && guess->timestamp > 0) rows.repaired_at = now;
    std::vector<RowKey> left_out;
    for (auto& key : keys) {
        // An INSERT before this guess ends only the previous one, which may be on the other cluster.
        if (guess && take_inserted(shape, key)) size_ -= rows.keys.erase(key);
        if (size_ >= max_keys_ && !rows.keys.contains(key)) {
            count_exceeded(Capacity::key_only_rows);
            left_out.push_back(std::move(key));
            continue;
        }
        const auto [entry, is_new] = rows.keys.try_emplace(std::move(key));
        size_ += is_new ? 1 : 0;
        if (guess && (!entry->second || guess->timestamp > 0)) entry->second = guess;
    }
    if (!left_out.empty()) rows.set_unlisted(now);
    changed_.notify();
    return left_out;
}

void KeyOnlyRows::remove(routing::ScopeId scope, const TableShape& shape, const std::vector<RowKey>& keys) {
    const std::lock_guard lock(mutex_);
    auto& rows = rows_of(scope, shape);
    for (const auto& key : keys) size_ -= rows.keys.erase(key);
}

std::array<std::vector<RowKey>, 2> KeyOnlyRows::keys(routing::ScopeId scope, const TableShape& shape,
                                                     routing::Side copied) {
    const std::lock_guard lock(mutex_);
    auto& rows = rows_of(scope, shape);
    size_ -= std::erase_if(rows.keys, [&](const auto& row) { return take_inserted(shape, row.first); });
    std::array<std::vector<RowKey>, 2> by_side;
    for (const auto& [key, guess] : rows.keys)
        by_side[static_cast<std::size_t>(guess ? guess->side : copied)].push_back(key);
    return by_side;
}

std::optional<KeyOnlyRows::Guess> KeyOnlyRows::guess_of(routing::ScopeId scope, const TableShape& shape,
                                                        const RowKey& key) const {
    const std::lock_guard lock(mutex_);
    const auto* rows = find(scope, {shape.table().keyspace, shape.table().name});
    if (rows == nullptr) return std::nullopt;
    const auto found = rows->keys.find(key);
    return found == rows->keys.end() ? std::nullopt : found->second;
}

bool KeyOnlyRows::may_have_guesses(routing::ScopeId scope, const TableName& table, routing::Side side) const {
    const std::lock_guard lock(mutex_);
    const auto* rows = find(scope, table);
    const auto is_guess = [side](const auto& row) { return row.second && row.second->side == side; };
    return rows != nullptr && (rows->needs(Method::scan) || std::ranges::any_of(rows->keys, is_guess));
}

std::int64_t KeyOnlyRows::repaired_at(routing::ScopeId scope, const TableName& table) const {
    const std::lock_guard lock(mutex_);
    const auto* rows = find(scope, table);
    return rows == nullptr ? 0 : rows->repaired_at;
}

bool KeyOnlyRows::has_keys(routing::ScopeId scope, const TableName& table) const {
    const std::lock_guard lock(mutex_);
    const auto* rows = find(scope, table);
    return rows != nullptr && rows->needs(Method::keys);
}

void KeyOnlyRows::set_unlisted(routing::ScopeId scope, const TableName& table, std::int64_t now) {
    const std::lock_guard lock(mutex_);
    scopes_[scope][table].set_unlisted(now);
    changed_.notify();
}

bool KeyOnlyRows::is_unlisted(routing::ScopeId scope, const TableName& table) const {
    const std::lock_guard lock(mutex_);
    const auto* rows = find(scope, table);
    return rows != nullptr && rows->needs(Method::scan);
}

void KeyOnlyRows::begin_listing(routing::ScopeId scope, const TableName& table) {
    const std::lock_guard lock(mutex_);
    const auto* rows = find(scope, table);
    if (rows != nullptr && rows->needs(Method::scan)) scopes_[scope][table].listing = Listing::running;
}

std::vector<KeyOnlyRows::Summary> KeyOnlyRows::tables() const {
    const std::lock_guard lock(mutex_);
    std::vector<Summary> all;
    for (const auto& [scope, tables] : scopes_) {
        for (const auto& [name, rows] : tables) {
            if (rows.needs(Method::keys) || rows.needs(Method::scan))
                all.push_back({scope, name, rows.keys.size(), rows.needs(Method::scan)});
        }
    }
    return all;
}

void KeyOnlyRows::forget_if(const std::function<bool(routing::ScopeId, const TableName&)>& matches) {
    const std::lock_guard lock(mutex_);
    for (auto& of_scope : scopes_) {
        std::erase_if(of_scope.second, [&](const auto& table) {
            if (!matches(of_scope.first, table.first)) return false;
            size_ -= table.second.keys.size();
            return true;
        });
    }
    std::erase_if(scopes_, [](const auto& of_scope) { return of_scope.second.empty(); });
}

void KeyOnlyRows::note(routing::ScopeId scope, const TableName& table, Method method, Check check) {
    const std::lock_guard lock(mutex_);
    if (find(scope, table) == nullptr) return;
    auto& rows = scopes_[scope][table];
    if (!check.obstacle.empty()) {
        check.began_at = rows.check(method).began_at;
    } else if (method == Method::scan && rows.listing == Listing::running) {
        rows.listing = Listing::done;
    }
    rows.check(method) = std::move(check);
}

std::vector<KeyOnlyRows::Overdue> KeyOnlyRows::overdue(routing::ScopeId scope, std::int64_t since,
                                                       std::int64_t now) const {
    constexpr std::int64_t kPromisedMicros = 60'000'000;
    const std::lock_guard lock(mutex_);
    const auto tables = scopes_.find(scope);
    if (tables == scopes_.end()) return {};
    std::vector<Overdue> all;
    for (const auto& [name, rows] : tables->second) {
        std::optional<Check> late;
        for (const auto method : {Method::keys, Method::scan}) {
            if (!rows.needs(method)) continue;
            auto check = rows.checks[static_cast<std::size_t>(method)];
            check.began_at = std::max(check.began_at, since);
            const bool is_late = now - check.began_at > (check.obstacle.empty() ? kPromisedMicros : kPassingMicros);
            if (is_late && (!late || late->obstacle.empty())) late = std::move(check);
        }
        if (late) all.push_back({name, std::move(*late)});
    }
    return all;
}

}  // namespace penumbra::sync
