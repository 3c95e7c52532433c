#include <gtest/gtest.h>

#include "control/store/book.h"

namespace penumbra::control {
namespace {

TEST(ReplayScopeChanges, EachOneIsNotified) {
    ReplayScopes scopes;
    auto seen = scopes.changed().version();
    const auto was_notified = [&] {
        return std::exchange(seen, scopes.changed().version()) != scopes.changed().version();
    };
    const routing::TenantColumns columns;
    Migration migration;
    migration.id = routing::ScopeId(1);
    for (const auto phase : {routing::Phase::shadow_sync, routing::Phase::target_only}) {
        migration.phase = phase;
        scopes.update(migration, columns);
        EXPECT_TRUE(was_notified());
    }
    scopes.update({}, routing::Phase::source_only, std::nullopt, columns);
    EXPECT_TRUE(was_notified());
    for (const bool is_so : {true, false}) {
        scopes.set_failing_over(migration.id, is_so);
        EXPECT_TRUE(was_notified());
    }
}

}  // namespace
}  // namespace penumbra::control
