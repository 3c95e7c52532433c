#pragma once

#include <memory>

#include "sync/io/options.h"

namespace penumbra::sync::testing {

/// Allows every write without a router.
class PermissiveGuard : public WriteGuard {
  public:
    PermissiveGuard() : WriteGuard(Options()) {}

  protected:
    Status check(const WritePurpose&, std::span<const WrittenRow>) const override { return ok(); }
    Status check(const PendingWrite&, routing::Side) const override { return ok(); }
};

inline Evidence permissive_evidence() {
    Evidence evidence;
    evidence.guard = std::make_shared<PermissiveGuard>();
    return evidence;
}

inline WorkOptions permissive_work() {
    WorkOptions options;
    options.evidence = permissive_evidence();
    return options;
}

}  // namespace penumbra::sync::testing
