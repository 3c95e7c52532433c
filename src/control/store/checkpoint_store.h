#pragma once

#include "control/store/checkpoint_row.h"
#include "control/store/row_store.h"
#include "routing/scope.h"

namespace penumbra::control {

/// The checkpoints of each scope's jobs. They are read only on request and are not cached.
class CheckpointStore {
  public:
    explicit CheckpointStore(Backend& backend) : backend_(backend) {}

    Result<std::vector<CheckpointRow>> of(routing::ScopeId scope);
    /// The obsolete rows are removed last, so a batch that is cut off loses no progress.
    static void replace(Batch& batch, routing::ScopeId scope, const std::vector<CheckpointRow>& obsolete,
                        const std::vector<CheckpointRow>& added);
    static void forget(Batch& batch, routing::ScopeId scope);

  private:
    Backend& backend_;
};

}  // namespace penumbra::control
