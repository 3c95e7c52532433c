#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "storage/sqlite.h"

/// The tables of the state store, and their rows as keys with JSON, which is how they leave SQLite.
namespace penumbra::control {

/// Makes the tables in a database that has none. Errc::unsupported: a newer version wrote them.
Status make_tables(storage::Database& db);
/// Whether versions that do not know of moves have to refuse this database, as one whose state is elsewhere.
Status mark_as_moved(storage::Database& db, bool moved);
/// Within a transaction. All but the note that a state is being moved here.
Status delete_rows(storage::Database& db);

/// A row by its table and key, "migrations/7". The highest id that a table gave out is one too: "sequence/migrations".
struct StoredRow {
    std::string key;
    std::string json;
};
Result<std::vector<StoredRow>> read_rows(storage::Database& db);

/// Puts rows into the tables, over those of the same key. Columns and tables that this version does not know are left
/// out.
class RowWriter {
  public:
    explicit RowWriter(storage::Database& db) : db_(db) {}
    /// Within a transaction.
    Status put(const StoredRow& row);

  private:
    Result<std::string> statement_for(const std::string& table);
    storage::Database& db_;
    std::map<std::string, std::string, std::less<>> statements_;
};

/// What a transaction did to one row.
struct RowChange {
    std::string key;
    std::optional<std::string> before, after;  ///< its JSON; none: there was none, there is none
    bool all_below = false;                    ///< every row whose key begins so is gone; `before` is not known
};
/// From now on the database notes its changes, for take_changes().
Status note_changes(storage::Database& db);
/// What the open transaction did until now, one for each row; the notes of it are removed.
Result<std::vector<RowChange>> take_changes(storage::Database& db);

}  // namespace penumbra::control
