#include "sync/pending/owed_lookup.h"

#include <algorithm>

#include "base/capacities.h"
#include "cql/types/token.h"
#include "runtime/shard.h"
#include "sync/pending/effect.h"

namespace penumbra::sync {

namespace {

/// Entries that one call reads. Clients may be held meanwhile, for some milliseconds.
std::size_t lookup_limit() {
    return capacities().pending_lookup_entries;
}

TokenRange tokens_of(const OwedResync& order) {
    if (order.partition_key.empty()) return order.range.value_or(TokenRange{});
    return TokenRange::of(cql::murmur3_token(order.partition_key));
}

}  // namespace

bool have_common_rows(const OwedResync& one, const OwedResync& other) {
    if (one.table != other.table || one.keyspace != other.keyspace) return false;
    if (!one.partition_key.empty() && !other.partition_key.empty()) return one.partition_key == other.partition_key;
    return tokens_of(one).meets(tokens_of(other));
}

ListTimes OwedLookup::list_times(routing::ScopeId scope, const OwedResync& partition, const cql::Schema* schema) {
    const auto is_about_it = [&](const OwedResync& row) { return have_common_rows(row, partition); };
    ListTimes times;
    update(scope);
    for (const auto& entry : find(scope, partition, lookup_limit(), &Key::has_list_times)) {
        auto payload = journal_.read(entry.id);
        if (!payload) continue;  // settled meanwhile; damage is told of when its turn comes
        auto work = decode_owed(payload.value());
        if (!work) continue;
        if (const auto* order = std::get_if<OwedResync>(&work.value())) {
            // One for a range or table stands for what was written since it was appended, too.
            const bool stands = order->partition_key.empty();
            if (is_about_it(*order)) times.otherwise(stands ? Shard::here().clock().wall_micros() : entry.appended_at);
            continue;
        }
        auto& statement = std::get<OwedStatement>(work.value());
        if (!statement.adds_to_lists || std::ranges::none_of(statement.rows, is_about_it)) continue;
        times.otherwise(entry.appended_at);
        if (const auto emptied = without_list_elements(std::move(statement), schema))
            times.merge(emptied.value().times);
    }
    return times;
}

bool OwedLookup::resync(routing::ScopeId scope, const OwedResync& partition) const {
    const auto is_about_it = [&](const OwedResync& row) {
        return have_common_rows(row, partition) &&
               (row.clustering.empty() || partition.clustering.empty() || row.clustering == partition.clustering);
    };
    return std::ranges::any_of(journal_.owed(stream_, lookup_limit()), [&](const auto& entry) {
        if (entry.scope != scope.value()) return false;
        const auto payload = journal_.read(entry.id);
        if (!payload) return false;  // settled meanwhile
        const auto work = decode_owed(payload.value());
        if (!work) return false;
        if (const auto* order = std::get_if<OwedResync>(&work.value())) return is_about_it(*order);
        const auto& statement = std::get<OwedStatement>(work.value());
        return (statement.adds_to_lists || statement.for_both) && std::ranges::any_of(statement.rows, is_about_it);
    });
}

bool OwedLookup::has_effects(routing::ScopeId scope, const OwedResync& partition) {
    if (const auto indexed = update(scope); indexed.through < indexed.newest) return true;
    return std::ranges::any_of(find(scope, partition, lookup_limit(), [](const Key&) { return true; }),
                               [](const auto& entry) { return (entry.tags & (tag::kEffect | tag::kAtRisk)) != 0; });
}

std::uint32_t OwedLookup::number_of(const OwedResync& rows) {
    const auto next = static_cast<std::uint32_t>(tables_.size() + 1);
    return tables_.try_emplace({rows.keyspace, rows.table}, next).first->second;
}

void OwedLookup::add(ScopeIndex& index, journal::EntryId id) {
    const auto payload = journal_.read(id);
    if (!payload) return;  // settled meanwhile; what is damaged cannot be sent
    const auto work = decode_owed(payload.value());
    if (!work) return;
    const auto add_rows = [&](const OwedResync& rows, Kind kind, bool has_list_times) {
        const auto token = rows.partition_key.empty() ? cql::kMinToken : cql::murmur3_token(rows.partition_key);
        index.keys.insert({number_of(rows), token, id, kind, has_list_times});
    };
    if (const auto* order = std::get_if<OwedResync>(&work.value())) return add_rows(*order, Kind::resync, true);
    const auto& statement = std::get<OwedStatement>(work.value());
    const auto kind = statement.for_both ? Kind::unconfirmed : Kind::statement;
    if (statement.rows.empty()) index.keys.insert({0, cql::kMinToken, id, kind, false});
    for (const auto& rows : statement.rows) add_rows(rows, kind, statement.adds_to_lists);
}

OwedLookup::Indexed OwedLookup::update(routing::ScopeId scope) {
    auto& index = scopes_[scope];
    for (const auto& entry : journal_.entries_after(stream_, scope.value(), index.newest)) {
        index.unread.push_back(entry.id);
        index.newest = entry.id;
    }
    for (std::size_t read = 0; read < lookup_limit() && !index.unread.empty(); ++read) {
        index.through = index.unread.front();
        index.unread.pop_front();
        add(index, index.through);
    }
    return {index.newest.value_or(index.through), index.through};
}

std::vector<journal::EntryInfo> OwedLookup::find(routing::ScopeId scope, const OwedResync& rows, std::size_t limit,
                                                 const std::function<bool(const Key&)>& accepts) {
    auto& keys = scopes_[scope].keys;
    std::vector<journal::EntryInfo> found;
    const auto search = [&](std::uint32_t table, cql::Token first, cql::Token last) {
        auto key = keys.lower_bound({table, first, journal::EntryId(0)});
        while (key != keys.end() && key->table == table && key->token <= last && found.size() < limit) {
            const auto current = key++;
            if (!accepts(*current)) continue;
            if (const auto entry = journal_.released(current->id)) {
                found.push_back(*entry);
            } else if (!journal_.is_owed(current->id)) {
                keys.erase(current);
            }
        }
    };
    const auto table = number_of(rows);
    const auto tokens = tokens_of(rows);
    search(0, cql::kMinToken, cql::kMinToken);
    search(table, cql::kMinToken, cql::kMinToken);
    search(table, cql::Token(tokens.start.value() + 1), tokens.end);
    std::ranges::sort(found, {}, &journal::EntryInfo::id);
    return found;
}

std::vector<journal::EntryId> OwedLookup::statements(routing::ScopeId scope, const OwedResync& order,
                                                     journal::EntryId newest, Which which) {
    constexpr std::size_t kLimit = 256;
    const auto accepts = [&](const Key& key) {
        const bool is_wanted = which == Which::any ? key.kind != Kind::resync : key.kind == Kind::unconfirmed;
        return is_wanted && key.id <= newest;
    };
    std::vector<journal::EntryId> ids;
    for (const auto& entry : find(scope, order, kLimit, accepts)) ids.push_back(entry.id);
    return ids;
}

void OwedLookup::prune() {
    std::erase_if(scopes_,
                  [this](const auto& one) { return journal_.owed_of(stream_, one.first.value()).entries == 0; });
    for (auto& [scope, index] : scopes_) {
        if (index.keys.size() < 2 * index.pruned_size + lookup_limit()) continue;
        std::erase_if(index.keys, [this](const Key& key) { return !journal_.is_owed(key.id); });
        index.pruned_size = index.keys.size();
    }
}

}  // namespace penumbra::sync
