#pragma once

#include <filesystem>
#include <memory>

#include "base/result.h"
#include "schema/owed_schema.h"

namespace penumbra::schema {

/// proxy::SchemaLedger in an SQLite file beside the state store, with a thread of its own. StateStore has the
/// directory's lock. Any shard.
class SqliteSchemaLedger final : public SchemaLedger {
  public:
    /// DIRECTORY/schema.db, made where it is missing.
    static Result<std::unique_ptr<SqliteSchemaLedger>> open(const std::filesystem::path& directory);
    ~SqliteSchemaLedger() override;

    Task<Result<std::vector<OwedSchemaChange>>> changes() override;
    Task<Status> put(OwedSchemaChange change) override;
    Task<Status> remove(std::uint64_t id) override;
    Task<Result<std::vector<SeenTable>>> tables() override;
    Task<Status> put_tables(std::vector<SeenTable> tables) override;
    Task<Result<std::vector<Removal>>> removals() override;
    Task<Status> put_removal(Removal removal) override;

  private:
    struct State;
    explicit SqliteSchemaLedger(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace penumbra::schema
