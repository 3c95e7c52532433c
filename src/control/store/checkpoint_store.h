#pragma once

#include "control/store/row_store.h"
#include "routing/scope.h"
#include "sync/io/options.h"

namespace penumbra::control {

/// The splits that the copies of each scope have finished. They are read only on request and are not cached.
class CheckpointStore {
  public:
    explicit CheckpointStore(Backend& backend) : backend_(backend) {}

    Result<std::vector<sync::Portion>> of(routing::ScopeId scope);
    static void add(Batch& batch, routing::ScopeId scope, const std::vector<sync::Portion>& splits);
    static void forget(Batch& batch, routing::ScopeId scope);

  private:
    Backend& backend_;
};

}  // namespace penumbra::control
