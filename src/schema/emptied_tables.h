#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace penumbra::schema {

/// The keyspace and the table, type, … that a statement changes; the name is empty for a whole keyspace.
struct SchemaObject {
    std::string keyspace;
    std::string name;
    bool meets(const SchemaObject& other) const {
        return keyspace == other.keyspace && (name.empty() || other.name.empty() || name == other.name);
    }
    bool operator==(const SchemaObject&) const = default;
};

/// A statement that removes data of a table or keyspace: see EmptiedTables.
struct Removal {
    SchemaObject object;
    std::int64_t at = 0;
    bool operator==(const Removal&) const = default;
};

/// When the latest statement began that removes data of a table. It keeps kKept tables, and counts every table as
/// emptied up to the latest time that it forgot. Not thread-safe.
class EmptiedTables {
  public:
    static constexpr std::size_t kKept = 4096;
    using Name = std::pair<std::string, std::string>;  ///< keyspace and table

    /// An empty `table` stands for the whole keyspace, and an empty `keyspace` for all tables.
    void note(std::string keyspace, std::string table, std::int64_t at);
    bool since(std::string_view keyspace, std::string_view table, std::int64_t at) const;
    /// Like since(), but only the entry of this name counts. It is false for a name that was forgotten.
    bool has(const Name& name, std::int64_t at) const;
    /// Includes the time that counts for all tables.
    const std::map<Name, std::int64_t>& latest() const { return latest_; }

  private:
    std::map<Name, std::int64_t> latest_;
};

}  // namespace penumbra::schema
