#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "cql/ddl/translate.h"

namespace penumbra::schema {

/// One schema change of an application, as it came to the cluster that is not the primary.
struct SchemaChangeRecord {
    enum class Outcome : std::uint8_t {
        same,        ///< sent as it was written, and taken
        translated,  ///< taken in other words
        nothing,     ///< nothing of it means anything there
        refused,     ///< cannot be said there; nothing was sent
        failed,      ///< the cluster refused it
        unknown,     ///< the primary did not say whether it made the change; nothing was sent
        owed,        ///< the cluster was not reached: it is made there later
    };
    std::uint64_t id = 0;   ///< a later record of the same change takes the place of this one; 0: of none
    std::int64_t at = 0;    ///< wall clock, microseconds
    std::string statement;  ///< as the application wrote it, cut at kMaxText
    std::string cluster;    ///< "target": where this was to be made
    Outcome outcome = Outcome::same;
    std::vector<std::string> sent;  ///< what that cluster was sent
    std::vector<cql::ddl::Change> changes;
    std::string error;  ///< why it was refused or failed
};

std::string_view to_string(SchemaChangeRecord::Outcome outcome);

/// The latest schema changes of all shards, for the operator. Any thread.
class SchemaChanges {
  public:
    static constexpr std::size_t kKept = 256;
    static constexpr std::size_t kMaxText = 4096;

    /// What became of a change, or has become of it since.
    void add(SchemaChangeRecord record);
    /// Oldest first. `total` of all that ever were.
    std::vector<SchemaChangeRecord> list() const;
    std::uint64_t total() const;

  private:
    mutable std::mutex mutex_;  // guards what follows
    std::deque<SchemaChangeRecord> records_;
    std::uint64_t total_ = 0;
};

}  // namespace penumbra::schema
