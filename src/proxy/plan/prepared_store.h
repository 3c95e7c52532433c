#pragma once

#include <atomic>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <mutex>
#include <vector>

#include "base/log.h"
#include "proxy/plan/prepared.h"
#include "runtime/async.h"
#include "storage/sqlite.h"

namespace penumbra::proxy {

/// The statements that applications have prepared, in the file `prepared.db` of the state directory, so that a restart
/// keeps them as a node's does. A driver that has to prepare one again may do so in another keyspace than the first
/// time, and refuses the other id that it gets.
///
/// Written by a thread of its own a moment after the application has its answer. A crash in between, a full disk or a
/// damaged file costs no more than that drivers prepare again.
class PreparedStore {
  public:
    struct Limits {
        std::size_t bytes = std::size_t{64} << 20;  ///< of texts on disk; past it the older half goes
        std::size_t waiting = 4096;                 ///< statements that the disk has not taken yet; more are not kept
    };
    /// Tells `registry` what the file has, and keeps what the registry learns from then on. Neither outlives the other.
    PreparedStore(const std::filesystem::path& directory, PreparedRegistry& registry, Limits limits);
    PreparedStore(const std::filesystem::path& directory, PreparedRegistry& registry)
        : PreparedStore(directory, registry, Limits()) {}
    /// Writes what waits. No statement may be prepared any more.
    ~PreparedStore();

    std::size_t loaded() const { return loaded_; }
    /// Statements that a restart will have forgotten. Any thread.
    std::uint64_t not_kept() const { return not_kept_; }

  private:
    Status load(const std::filesystem::path& file, PreparedRegistry& registry);
    void keep(const PreparedTextPtr& text);
    void write_waiting();
    Status write(const std::vector<PreparedTextPtr>& texts);
    Status make_room();

    const Limits limits_;
    Log log_{"prepared"};
    std::optional<storage::Database> database_;  // of the worker, once there is one
    std::size_t bytes_ = 0;                      // the same
    bool failing_ = false;                       // the same
    std::size_t loaded_ = 0;
    std::atomic<std::uint64_t> not_kept_{0};
    std::mutex mutex_;  // guards waiting_
    std::vector<PreparedTextPtr> waiting_;
    Worker worker_{"prepared"};
};

}  // namespace penumbra::proxy
