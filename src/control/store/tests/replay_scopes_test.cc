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

TEST(ReplayScopeChanges, AfterARestartTheResyncsOfTheLastVerifySaveWhatTheyRemove) {
    Migration migration;
    migration.id = routing::ScopeId(1);
    migration.phase = routing::Phase::shadow_sync;
    const auto after_restart = [&migration] {
        ReplayScopes scopes;
        scopes.update({{migration.id, migration}}, routing::Phase::source_only, std::nullopt, {});
        return scopes.find(migration.id).value_or(sync::ReplayScope{}).unexplained_until;
    };
    EXPECT_EQ(after_restart(), 0);
    migration.verify = {.state = VerifyState::clean, .started_at = 100, .finished_at = 200};
    EXPECT_EQ(after_restart(), 200);
    // The next verify has replaced that record.
    migration.verify = {.state = VerifyState::running, .started_at = 300, .finished_at = std::nullopt};
    EXPECT_EQ(after_restart(), 300);
}

}  // namespace
}  // namespace penumbra::control
