#pragma once

#include <filesystem>

#include "control/store/row_keeper.h"

namespace penumbra::control {

/// Rows in an SQLite file.
class FileRows final : public RowKeeper {
  public:
    /// Makes the file where it is missing.
    static Result<std::unique_ptr<RowKeeper>> open(const std::filesystem::path& file);

    storage::Database& rows() override { return db_; }
    bool was_cut_off() const override { return cut_off_; }
    Status clear() override;

  private:
    FileRows(storage::Database db, bool cut_off) : db_(std::move(db)), cut_off_(cut_off) {}
    storage::Database db_;
    bool cut_off_;
};

}  // namespace penumbra::control
