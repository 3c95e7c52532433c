#pragma once

#include <filesystem>
#include <memory>

#include "control/store/backend.h"
#include "storage/sqlite.h"

namespace penumbra::control {

/// Keeps rows in the tables of a directory's state.db, with one column for each JSON member.
class SqliteBackend final : public Backend {
  public:
    /// Creates the file if it is missing. The caller has locked the directory. After a crash, the recovery is pending.
    static Result<std::unique_ptr<SqliteBackend>> open(const std::filesystem::path& directory);
    /// Opens a consistent read-only view, also beside a running server.
    static Result<std::unique_ptr<SqliteBackend>> snapshot(const std::filesystem::path& directory);
    static bool exists(const std::filesystem::path& directory);

    Result<Rows> routing_rows() override;
    Result<Rows> scan(std::string_view prefix) override;
    Result<Rows> get(std::string_view key) override { return scan(key); }
    /// Applies the changes in order, so a key may occur twice. Raises the format number of the file.
    Status write(const RowChanges& changes) override;
    bool was_cut_off() const override { return was_cut_off_; }
    void set_recovery_pending(bool is_pending) override { db_.keep_log(is_pending); }

  private:
    struct Table {
        std::vector<std::string> columns;  // the primary key comes first
        std::string select, insert;
    };
    SqliteBackend(storage::Database db, bool was_cut_off) : db_(std::move(db)), was_cut_off_(was_cut_off) {}
    static Result<std::unique_ptr<SqliteBackend>> over(storage::Database db, bool was_cut_off);
    Status describe(const std::string& name);
    Status apply(const RowChange& change);
    Status insert(const Table& table, std::string_view key, std::string_view json);

    storage::Database db_;
    bool was_cut_off_;
    std::map<std::string, Table, std::less<>> tables_;
};

}  // namespace penumbra::control
