#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "schema/owed_schema.h"

namespace penumbra::schema {

bool changes_default_ttl(const OwedSchemaChange& change);

/// Tells which tables are about to get another default TTL. Each shard has its own copy of that list, so a write takes
/// the lock of the OwedSchema only if it is the first one after a change.
class DefaultTtlChanges {
  public:
    enum class State : std::uint8_t { none, pending, in_flight };

    explicit DefaultTtlChanges(const OwedSchema& owed) : owed_(owed) {}

    State of(routing::Side to, std::string_view keyspace, std::string_view table);

  private:
    struct Change {
        routing::Side to;
        SchemaObject table;
        State state;
    };

    void reload();

    const OwedSchema& owed_;
    std::uint64_t version_ = 0;
    std::vector<Change> changes_;
};

}  // namespace penumbra::schema
