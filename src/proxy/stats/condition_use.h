#pragma once

#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace penumbra::proxy {

/// The tables that applications have written to conditionally (IF ..) since the start: not every cluster takes that for
/// each of them. Any thread.
class ConditionUse {
  public:
    void note(const std::string& keyspace, const std::string& table) {
        const std::lock_guard lock(mutex_);
        tables_.emplace(keyspace, table);
    }
    std::vector<std::pair<std::string, std::string>> tables() const {
        const std::lock_guard lock(mutex_);
        return {tables_.begin(), tables_.end()};
    }

  private:
    mutable std::mutex mutex_;
    std::set<std::pair<std::string, std::string>> tables_;
};

}  // namespace penumbra::proxy
