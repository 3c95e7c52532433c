#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace penumbra::schema {

/// When the latest statement began that removes data of a table. It keeps kKept tables, and counts every table as
/// emptied up to the latest time that it forgot. Not thread-safe.
class EmptiedTables {
  public:
    static constexpr std::size_t kKept = 4096;

    /// An empty `table` stands for the whole keyspace.
    void note(std::string keyspace, std::string table, std::int64_t at);
    bool since(std::string_view keyspace, std::string_view table, std::int64_t at) const;
    const auto& latest() const { return latest_; }

  private:
    std::map<std::pair<std::string, std::string>, std::int64_t> latest_;
    std::int64_t forgotten_ = std::numeric_limits<std::int64_t>::min();
};

}  // namespace penumbra::schema
