#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

namespace penumbra::sync {

/// Limits the reads that one job spends on the exact times of hidden expiries, for each table. Any thread.
///
/// A table with thousands of different expiries fits. A larger one costs a bounded share of its copy.
class ProbeBudget {
  public:
    /// A negative number earns reads.
    void spend(const std::string& table, std::int64_t reads) {
        const std::lock_guard lock(mutex_);
        auto& spent = tables_[table].spent;
        spent = std::max<std::int64_t>(spent + reads, 0);
    }
    /// Takes all of them or none.
    bool take(const std::string& table, std::int64_t reads) {
        const std::lock_guard lock(mutex_);
        auto& spent = tables_[table].spent;
        if (spent + reads > kFirstReads) return false;
        spent += reads;
        return true;
    }
    /// The job asks no more about this table, whose probes have failed.
    void give_up(const std::string& table) {
        const std::lock_guard lock(mutex_);
        tables_[table].has_given_up = true;
    }
    bool has_given_up(const std::string& table) {
        const std::lock_guard lock(mutex_);
        return tables_[table].has_given_up;
    }

  private:
    static constexpr std::int64_t kFirstReads = 200'000;
    struct Table {
        std::int64_t spent = 0;
        bool has_given_up = false;
    };

    std::mutex mutex_;
    std::map<std::string, Table> tables_;
};

}  // namespace penumbra::sync
