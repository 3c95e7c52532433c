#include "control/store/file_rows.h"

#include <system_error>

#include "control/store/state_tables.h"

namespace penumbra::control {

Result<std::unique_ptr<RowKeeper>> FileRows::open(const std::filesystem::path& file) {
    // SQLite removes its log when the file is closed. One that is still there is of a process that was cut off, and
    // stays until what follows from that is stored.
    std::error_code unknown;
    const bool cut_off = std::filesystem::exists(file.string() + "-wal", unknown);
    TRY(auto db, storage::Database::open(file));
    if (auto made = make_tables(db); !made) return fail(std::move(made).error().in(file.string()));
    return std::unique_ptr<RowKeeper>(new FileRows(std::move(db), cut_off));
}

Status FileRows::clear() {
    TRY(auto transaction, db_.begin());
    TRY(delete_rows(db_));
    return transaction.commit();
}

}  // namespace penumbra::control
