#pragma once

#include <map>
#include <optional>

#include "base/log.h"
#include "control/store/book.h"
#include "runtime/gate.h"
#include "schema/owed_schema.h"
#include "sync/evidence/written_tables.h"

namespace penumbra::control {

/// Lists in etcd the tables that a single proxy is writing, for a successor that lacks its directory. Control shard.
///
/// No client waits for etcd. A table therefore stays listed long after its last write, so that a pause or an outage of
/// etcd rarely finds it missing.
class TableList {
  public:
    /// `changed` is notified when `tables` may have another open table.
    TableList(Book& book, const sync::WrittenTables& tables, const Notifier& changed,
              const schema::OwedSchema& pending_ddl)
        : book_(book), tables_(tables), changed_(changed), pending_ddl_(pending_ddl) {}

    void start() { gate_.spawn(run()); }
    /// Stores what has changed. Call it before the store closes.
    Task<void> stop();

  private:
    Task<void> run();
    Task<void> store();

    Book& book_;
    const sync::WrittenTables& tables_;
    const Notifier& changed_;
    const schema::OwedSchema& pending_ddl_;
    std::map<sync::TableKey, SteadyTime> open_at_;
    std::optional<sync::TableKeys> stored_;
    bool is_failing_ = false;
    Log log_{"control"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::control
