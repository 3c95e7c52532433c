#include "control/store/etcd_rows.h"

#include <fmt/format.h>

#include "control/store/state_tables.h"

namespace penumbra::control {

namespace {

/// Whether anything is shadowed, so that the journal may owe writes.
Result<bool> may_owe(storage::Database& db) {
    auto query = db.query(
        "SELECT 1 FROM migrations WHERE phase NOT IN ('source_only', 'target_only') UNION ALL "
        "SELECT 1 FROM notes WHERE key = 'default_phase' AND value NOT IN ('source_only', 'target_only')");
    return query.step();
}

Result<storage::Database> in_memory(const etcd::Options& options, const std::vector<StoredRow>& rows) {
    TRY(auto db, storage::Database::in_memory());
    TRY(make_tables(db));
    TRY(auto transaction, db.begin());
    RowWriter writer(db);
    for (const auto& row : rows) {
        if (auto put = writer.put(row); !put) return fail(std::move(put).error().in(to_string(options)));
    }
    TRY(transaction.commit());
    return db;
}

}  // namespace

Result<storage::Database> EtcdRows::look(etcd::Options options, storage::StateDirectory& directory) {
    options.take_over = true;  // whoever owns them: nothing is taken here
    EtcdOwner::Found found;
    TRY(const auto owner, EtcdOwner::find(options, directory, &found));
    return in_memory(options, found.rows);
}

Result<std::unique_ptr<RowKeeper>> EtcdRows::open(const etcd::Options& options, storage::StateDirectory& directory,
                                                  bool journal_is_lost) {
    EtcdOwner::Found found;
    TRY(auto owner, EtcdOwner::find(options, directory, &found));
    TRY(auto db, in_memory(options, found.rows));
    TRY(const auto here, directory.id());
    const bool elsewhere = !found.directory_id.empty() && found.directory_id != here;
    TRY(const bool owes, may_owe(db));
    if (elsewhere && owes && !journal_is_lost) {
        return fail(
            Errc::conflict,
            fmt::format("{}: writes may be owed that are only in the journal of {}; start there, or bring that "
                        "directory here as --data. If it is lost: --force with a --reason, then `penumbra verify "
                        "--repair` of every migration",
                        to_string(options), found.directory));
    }
    TRY(note_changes(db));
    TRY(owner->take());
    return std::unique_ptr<RowKeeper>(new EtcdRows(std::move(db), std::move(owner), found.cut_off, elsewhere && owes));
}

EtcdRows::EtcdRows(storage::Database db, std::unique_ptr<EtcdOwner> owner, bool cut_off, bool elsewhere)
    : db_(std::move(db)), owner_(std::move(owner)), cut_off_(cut_off), elsewhere_(elsewhere) {
    db_.keep_by([this] { return keep(); });
}

Status EtcdRows::keep() {
    TRY(auto changes, take_changes(db_));
    if (clearing_) changes = {{"", std::nullopt, std::nullopt, true}};
    return changes.empty() ? ok() : owner_->write(changes);
}

Status EtcdRows::clear() {
    TRY(auto transaction, db_.begin());
    TRY(delete_rows(db_));
    clearing_ = true;
    auto cleared = transaction.commit();
    clearing_ = false;
    return cleared;
}

}  // namespace penumbra::control
