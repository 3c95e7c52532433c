#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "control/store/row_keeper.h"
#include "control/store/state_store.h"
#include "storage/sqlite.h"
#include "storage/state_directory.h"

namespace penumbra::control {

/// What the files of StateStore share: state_store.cc, state_migrations.cc, state_jobs.cc, state_audit.cc,
/// state_move.cc.
struct StateStore::State {
    State(std::shared_ptr<storage::StateDirectory> in, std::unique_ptr<RowKeeper> kept)
        : directory(std::move(in)), keeper(std::move(kept)), db(keeper->rows()) {}

    /// A store without a look at whether its state was moved away.
    static Result<std::unique_ptr<State>> open(std::shared_ptr<storage::StateDirectory> directory,
                                               const StatePlace& place);

    std::shared_ptr<storage::StateDirectory> directory;  // let go of last
    std::unique_ptr<RowKeeper> keeper;
    storage::Database& db;

    /// Errc::conflict where the state has gone elsewhere, or has not wholly come.
    Status check_not_moved(const StatePlace& place);
    /// Sets SyncRecord::doubt of every shadowed migration.
    Status doubt_shadows(const std::string& why);
    /// Empty: there is none.
    Result<std::string> note(std::string_view key);

    // Each belongs into a transaction of its caller.
    Result<routing::Epoch> next_epoch();
    /// In `notes`, so that a state directory stays readable for versions that do not know of it. Empty: none.
    Status write_note(std::string_view key, std::string_view text);
    Status write_outdated(routing::ScopeId id, JobKind kind, std::string_view why);
    Status write_error(routing::ScopeId id, JobKind kind, std::string_view why);
    /// The migration's copy or verify.
    Status write_record_of(JobKind kind, const Migration& migration);
    Status write(const JobRecord& job);
    Status write_pace(JobId id, const sync::PaceOrder& order);
    /// One of state_move.cc's notes, in a transaction of its own.
    Status write_moving(std::string_view key, std::string_view place);
    Status run_for(std::string_view sql, routing::ScopeId scope);

    /// Runs `sql`, which has a LIMIT, until it changes no row: each time a transaction. For any number of rows that do
    /// not depend on each other, since etcd takes about a hundred at once.
    Status in_steps(const std::string& sql);
    Result<std::vector<JobRecord>> read_jobs(storage::Database::Query query);
};

}  // namespace penumbra::control
