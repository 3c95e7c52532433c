#pragma once

#include <functional>
#include <memory>
#include <string>

#include "control/store/etcd_owner.h"
#include "control/store/row_keeper.h"

namespace penumbra::control {

/// Rows in etcd, with all of them in memory as SQLite tables: reads stay here, and a transaction is committed there
/// when etcd has it.
class EtcdRows final : public RowKeeper {
  public:
    /// `directory` has the journal that belongs to the rows. When the last owner's was another one and scopes are
    /// shadowed, writes may be owed that are only there: Errc::conflict, unless `journal_is_lost`.
    static Result<std::unique_ptr<RowKeeper>> open(const etcd::Options& options, storage::StateDirectory& directory,
                                                   bool journal_is_lost);

    /// The rows as they are now, which another process may own; changes nothing.
    static Result<storage::Database> look(etcd::Options options, storage::StateDirectory& directory);

    storage::Database& rows() override { return db_; }
    bool was_cut_off() const override { return cut_off_; }
    bool was_elsewhere() const override { return elsewhere_; }
    Status clear() override;
    void when_lost(std::function<void(const Error&)> tell) override { owner_->when_lost(std::move(tell)); }

  private:
    EtcdRows(storage::Database db, std::unique_ptr<EtcdOwner> owner, bool cut_off, bool elsewhere);
    Status keep();

    storage::Database db_;
    std::unique_ptr<EtcdOwner> owner_;
    bool cut_off_;
    bool elsewhere_;
    bool clearing_ = false;
};

}  // namespace penumbra::control
