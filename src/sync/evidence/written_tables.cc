#include "sync/evidence/written_tables.h"

#include <algorithm>

namespace penumbra::sync {

namespace {

constexpr auto kTables = storage::RecordedWrite::kTables;

void raise_moment(Moment& moment, Moment to) {
    moment = std::max(moment, to);
}

}  // namespace

TableKey table_key(std::string_view keyspace, std::string_view table) {
    std::uint32_t hash = 2166136261U;  // FNV-1a
    for (const auto text : {keyspace, std::string_view("."), table}) {
        for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 16777619U;
    }
    return TableKey(hash % (kTables - 1) + 1);
}

std::set<routing::ScopeId> AnnouncedTables::encode() const {
    std::set ids{routing::ScopeId(kHasTables)};
    for (const auto table : open) ids.insert(id_of_open(table));
    for (const auto table : unsynced) ids.emplace(kUnsynced | table.value());
    return ids;
}

std::optional<AnnouncedTables> AnnouncedTables::decode(const std::set<routing::ScopeId>& ids) {
    if (!ids.contains(routing::ScopeId(kHasTables))) return std::nullopt;
    AnnouncedTables tables;
    for (const auto id : ids) {
        const TableKey table(id.value() % kTables);
        if (id == id_of_open(table)) tables.open.insert(table);
        if (id.value() == (kUnsynced | table.value())) tables.unsynced.insert(table);
    }
    return tables;
}

void WrittenTables::note_client(routing::ScopeId id, Moment now) {
    if (!AnnouncedTables::is_id(id)) return;
    const TableKeys table{TableKey(id.value() % kTables)};
    note({table, table}, now);
}

void WrittenTables::note_sweep(const std::set<routing::ScopeId>& ids, Moment now) {
    for (const auto id : ids) note_client(id, now);
    const std::lock_guard lock(mutex_);
    swept_at_ = now;
}

void WrittenTables::note(const AnnouncedTables& tables, Moment at) {
    const std::lock_guard lock(mutex_);
    for (const auto table : tables.open) raise_moment(open_[table], at);
    for (const auto table : tables.unsynced) raise_moment(unsynced_[table], at);
}

void WrittenTables::note_unsynced(TableKey table, Moment at) {
    const std::lock_guard lock(mutex_);
    raise_moment(unsynced_[table], at);
}

void WrittenTables::expire(std::optional<Moment> linger, Moment synced_until) {
    const std::lock_guard lock(mutex_);
    std::erase_if(open_, [&](const auto& table) {
        if (!linger || table.second + *linger >= swept_at_) return false;
        // Its last write may have ended only now.
        if (unsynced_.contains(table.first)) raise_moment(unsynced_[table.first], table.second + *linger);
        return true;
    });
    std::erase_if(unsynced_,
                  [&](const auto& table) { return table.second < synced_until && !open_.contains(table.first); });
}

void WrittenTables::forget_before(Moment moment) {
    const auto is_older = [moment](const auto& table) { return table.second < moment; };
    const std::lock_guard lock(mutex_);
    std::erase_if(open_, is_older);
    std::erase_if(unsynced_, [&](const auto& table) { return is_older(table) && !open_.contains(table.first); });
}

AnnouncedTables WrittenTables::all() const {
    const std::lock_guard lock(mutex_);
    AnnouncedTables tables;
    for (const auto& [table, at] : open_) tables.open.insert(table);
    for (const auto& [table, at] : unsynced_) tables.unsynced.insert(table);
    return tables;
}

}  // namespace penumbra::sync
