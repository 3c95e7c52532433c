#include "control/store/migration_store.h"

#include <fmt/format.h>

#include "control/store/record_rows.h"

namespace penumbra::control {

MigrationStore::MigrationStore(RowStore& rows, std::vector<Migration> stored) : rows_(rows) {
    for (auto& migration : stored) {
        const auto id = migration.id;
        names_.insert(migration.name);
        migrations_.emplace(id, std::move(migration));
    }
}

std::vector<Migration> MigrationStore::all() const {
    std::vector<Migration> list;
    list.reserve(migrations_.size());
    for (const auto& [id, migration] : migrations_) list.push_back(migration);
    return list;
}

Result<Migration> MigrationStore::create(Batch& batch, Migration migration) {
    if (names_.contains(migration.name))
        return fail(Errc::already_exists, fmt::format("migration '{}' already exists", migration.name));
    TRY(const auto id, rows_.next(batch, kLastMigrationId));
    migration.id = routing::ScopeId(static_cast<std::uint32_t>(id));
    put(batch, {}, migration);
    return migration;
}

void MigrationStore::update(Batch& batch, routing::ScopeId id, const std::function<void(Migration&)>& change) {
    const auto found = migrations_.find(id);
    if (found == migrations_.end()) return;
    auto changed = found->second;
    change(changed);
    put(batch, rows_of(found->second), std::move(changed));
}

void MigrationStore::update_all(Batch& batch, const std::function<void(Migration&)>& change) {
    for (const auto& [id, migration] : migrations_) update(batch, id, change);
}

void MigrationStore::remove(Batch& batch, routing::ScopeId id) {
    if (!contains(id)) return;
    batch.replace(rows_of(migrations_.at(id)), {});
    batch.raises_version = true;
    batch.on_commit.emplace_back([this, id] { names_.erase(migrations_.extract(id).mapped().name); });
}

void MigrationStore::put(Batch& batch, const Rows& before, Migration migration) {
    const auto after = rows_of(migration);
    if (after == before) return;
    batch.replace(before, after);
    batch.raises_version = true;
    batch.on_commit.emplace_back([this, stored = std::move(migration)] {
        names_.insert(stored.name);
        migrations_[stored.id] = stored;
    });
}

}  // namespace penumbra::control
