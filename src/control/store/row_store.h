#pragma once

#include <functional>
#include <memory>

#include "control/store/backend.h"

namespace penumbra::control {

/// The changes of one operation, which the typed stores collect.
struct Batch {
    RowChanges changes;
    /// Updates of the stores' memory. They run after the changes are stored.
    std::vector<std::function<void()>> on_commit = {};
    bool raises_version = false;  ///< see RoutingState::version

    void add(RowChange change) { changes.push_back(std::move(change)); }
    void replace(const Rows& before, const Rows& after);
};

/// A Backend with its routing rows in memory. It skips writes that change nothing. One thread at a time.
class RowStore {
  public:
    enum class Write : std::uint8_t {
        atomic,
        in_steps,  ///< any number of changes, in order; a failure may leave the first ones stored
        recovery,  ///< in steps, with Backend::write_when_possible()
    };
    RowStore(std::unique_ptr<Backend> backend, Rows routing)
        : backend_(std::move(backend)), routing_(std::move(routing)) {}

    Backend& backend() { return *backend_; }
    const Rows& routing() const { return routing_; }
    /// Adds the increment of a counter to the batch and returns the new value. Once for each counter and batch.
    Result<std::uint64_t> next(Batch& batch, std::string_view counter) const;
    Status commit(Batch batch, Write how = Write::atomic);
    /// True if a counter has changed since the last call.
    bool take_advanced() { return std::exchange(has_advanced_, false); }

  private:
    std::unique_ptr<Backend> backend_;
    Rows routing_;
    bool has_advanced_ = false;
};

}  // namespace penumbra::control
