#pragma once

#include <filesystem>
#include <memory>

#include "base/result.h"
#include "runtime/async.h"
#include "schema/emptied_tables.h"
#include "schema/owed_schema_change.h"
#include "storage/sqlite.h"

namespace penumbra::schema {

/// A table as it was seen last. Made again, or with a column that was added again, it has another `identity`.
struct SeenTable {
    routing::Side side = routing::Side::source;
    std::string keyspace;
    std::string name;
    std::string identity;  ///< empty: it is gone
};

/// What OwedSchema and SchemaKeeper know, in an SQLite file beside the state store, with a thread of its own.
/// StateStore has the directory's lock. Called on any shard; each call is on disk when it returns.
class SchemaLedger {
  public:
    /// DIRECTORY/schema.db, made where it is missing.
    static Result<std::unique_ptr<SchemaLedger>> open(const std::filesystem::path& directory);

    Task<Result<std::vector<OwedSchemaChange>>> changes();
    /// By its id: a new one, or another state of one that is there.
    Task<Status> put(OwedSchemaChange change);
    Task<Status> remove(std::uint64_t id);
    Task<Result<std::vector<SeenTable>>> tables();
    Task<Status> put_tables(std::vector<SeenTable> tables);
    /// The latest one of each object.
    Task<Result<std::vector<Removal>>> removals();
    Task<Status> put_removal(Removal removal);

  private:
    explicit SchemaLedger(storage::Database db) : db_(std::move(db)) {}

    storage::Database db_;
    Worker worker_{"schema"};  // last: its thread has ended before the file is closed
};

}  // namespace penumbra::schema
