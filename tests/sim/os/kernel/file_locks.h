#pragma once

#include <cstdint>
#include <vector>

namespace penumbra::sim::kernel {

/// A set of shared and exclusive locks on ranges of one file.
class RangeLocks {
  public:
    struct Lock {
        int owner = 0;
        std::int64_t begin = 0;
        std::int64_t end = INT64_MAX;
        bool is_exclusive = false;
    };

    /// A lock of another owner that prevents `wanted`, or null.
    const Lock* find_conflict(const Lock& wanted) const;
    /// Replaces what the owner holds in the range. Returns false after a conflict.
    bool try_lock(const Lock& wanted);
    void unlock(const Lock& range);

  private:
    std::vector<Lock> locks_;
};

/// Linux keeps the two kinds of locks apart.
struct FileLocks {
    RangeLocks by_process;     ///< fcntl(2); the owner is a pid
    RangeLocks by_descriptor;  ///< flock(2); the owner is a descriptor
};

}  // namespace penumbra::sim::kernel
