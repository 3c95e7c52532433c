#include "sync/pending/item_index.h"

#include <algorithm>
#include <iterator>

#include <boost/container_hash/hash.hpp>

#include "cql/types/token.h"
#include "runtime/shard.h"

namespace penumbra::sync {

namespace {

std::size_t table_hash(const Rows& rows) {
    std::size_t hash = 0;
    boost::hash_combine(hash, rows.keyspace);
    boost::hash_combine(hash, rows.table);
    return hash | 1U;
}

std::size_t row_hash(const Rows& rows) {
    auto hash = boost::hash_value(rows.clustering);
    if (rows.range) boost::hash_combine(hash, rows.range->start.value());
    return hash;
}

}  // namespace

ItemIndex::Key ItemIndex::key_of(Group group, const Item& item, const Rows* rows) {
    Key key{.group = group, .scope = item.scope(), .position = {0, item.id()}};
    if (group == Group::effects) key.position.sequence = item.sequence;
    if (group == Group::retries) key.position.sequence = item.entry.appended_at;
    if (rows == nullptr) return key;
    key.table = table_hash(*rows);
    if (!rows->partition_key.empty()) key.token = cql::murmur3_token(rows->partition_key);
    if (group == Group::resyncs) key.row = row_hash(*rows);
    return key;
}

std::vector<ItemIndex::Key> ItemIndex::keys_of(const Item& item) {
    const auto group = item.is_statement() ? Group::statements : Group::resyncs;
    std::vector<Key> keys;
    if (item.rows.empty()) keys.push_back(key_of(group, item, nullptr));
    for (const auto& rows : item.rows) {
        keys.push_back(key_of(group, item, &rows));
        if (item.has_unsent_effect()) keys.push_back(key_of(Group::effects, item, &rows));
        if (item.is_unacknowledged) keys.push_back(key_of(Group::unacknowledged, item, &rows));
        if (item.is_retried_mutation()) keys.push_back(key_of(Group::retries, item, &rows));
    }
    return keys;
}

ItemIndex::Changes ItemIndex::refresh(Sweep sweep) {
    const auto offered = journal_.offered_since(stream_, position_);
    position_ = offered.position;
    Changes changes;
    journal::ReadAhead ahead;
    for (const auto& entry : offered.entries) {
        if (const auto retried = items_.find(entry.id); retried != items_.end()) {
            changes.removed.push_back(retried->second);
            remove(entry.id);
        }
        const auto payload = journal_.read(entry.id, &ahead);
        if (!payload && payload.error().code == Errc::not_found) continue;
        auto decoded =
            payload ? decode_item(entry, payload.value(), Shard::here().clock()) : Result<Item>(fail(payload.error()));
        if (!decoded) {
            changes.unreadable.emplace_back(entry, std::move(decoded).error());
            continue;
        }
        const auto& item = items_[entry.id] = std::make_shared<const Item>(std::move(decoded).value());
        unkeyed_.insert(item.get());
        changes.added.push_back(item);
    }
    const auto released = offered.released - std::min(offered.released, changes.unreadable.size());
    if (items_.size() <= (sweep == Sweep::at_once ? released : 2 * released)) return changes;
    std::vector<ItemPtr> ended;
    for (const auto& [id, item] : items_) {
        if (!journal_.released(id)) ended.push_back(item);
    }
    for (const auto& item : ended) remove(item->id());
    std::erase_if(changes.added, [this](const ItemPtr& item) { return !items_.contains(item->id()); });
    std::ranges::move(ended, std::back_inserter(changes.removed));
    return changes;
}

void ItemIndex::remove(journal::EntryId id) {
    const auto found = items_.extract(id);
    if (!found || unkeyed_.erase(found.mapped().get()) > 0) return;
    for (const auto& key : keys_of(*found.mapped())) keys_.erase(key);
}

const ItemIndex::Keys& ItemIndex::keys() const {
    if (unkeyed_.empty()) return keys_;
    for (const auto* item : std::exchange(unkeyed_, {})) {
        for (const auto& key : keys_of(*item)) keys_.emplace(key, item);
    }
    return keys_;
}

const Item* ItemIndex::find_between(const Key& first, const Key& end, const Filter& accepts) const {
    for (auto at = keys().lower_bound(end); at != keys().begin() && (--at)->first >= first;) {
        if (at->first.position < end.position && accepts(*at->second)) return at->second;
    }
    return nullptr;
}

const Item* ItemIndex::find(Group group, routing::ScopeId scope, const Rows& rows, const Filter& accepts,
                            Position before) const {
    const auto last_row = group == Group::resyncs ? SIZE_MAX : 0;
    const auto overlaps = [&rows](const Rows& other) { return have_common_rows(other, rows); };
    const Filter matches = [&](const Item& item) {
        return (item.rows.empty() || std::ranges::any_of(item.rows, overlaps)) && (!accepts || accepts(item));
    };
    const auto search = [&](std::size_t table, cql::Token first, cql::Token last) {
        return find_between({group, scope, table, first}, {group, scope, table, last, last_row, before}, matches);
    };
    const auto table = table_hash(rows);
    const auto tokens = tokens_of(rows);
    if (const auto* found = search(table, cql::Token(tokens.start.value() + 1), tokens.end)) return found;
    if (const auto* found = search(table, cql::kMinToken, cql::kMinToken)) return found;
    return group == Group::statements ? search(0, cql::kMinToken, cql::kMinToken) : nullptr;
}

const Item* ItemIndex::next_retry(const Item& item, const Rows& rows, const Filter& accepts) const {
    const auto own = key_of(Group::retries, item, &rows);
    auto end = own;
    end.position = kEnd;
    for (auto at = keys().upper_bound(own); at != keys().end() && at->first < end; ++at) {
        if (accepts(*at->second)) return at->second;
    }
    return nullptr;
}

bool ItemIndex::has_statement(routing::ScopeId scope, const Filter& accepts) const {
    const Key last{Group::statements, scope, SIZE_MAX, cql::kMaxToken, 0, kEnd};
    return find_between({Group::statements, scope}, last, accepts) != nullptr;
}

std::vector<const Item*> ItemIndex::with_same_rows(const Item& item) const {
    std::vector<const Item*> found;
    auto first = key_of(Group::resyncs, item, item.rows.empty() ? nullptr : &item.rows.front());
    auto end = first;
    first.position = {};
    end.position = kEnd;
    for (auto at = keys().lower_bound(first); at != keys().end() && at->first < end; ++at) {
        if (at->second->rows == item.rows) found.push_back(at->second);
    }
    return found;
}

std::vector<const Item*> ItemIndex::resyncs_of(routing::ScopeId scope) const {
    std::vector<const Item*> found;
    for (auto at = keys().lower_bound({Group::resyncs, scope});
         at != keys().end() && at->first.group == Group::resyncs && at->first.scope == scope; ++at)
        found.push_back(at->second);
    return found;
}

}  // namespace penumbra::sync
