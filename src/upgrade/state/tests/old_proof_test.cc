#include "upgrade/state/old_proof.h"

#include <boost/json.hpp>
#include <gtest/gtest.h>

#include "control/model/health.h"
#include "control/model/shadow_state.h"
#include "control/store/sync_note.h"

namespace penumbra::upgrade {
namespace {

using control::CopyState;
using control::Migration;
using control::VerifyState;

Migration copied_shadow() {
    Migration migration;
    migration.phase = routing::Phase::shadow_sync;
    migration.shadow_since = 1;
    migration.copy = {CopyState::done, 10, 3};
    return migration;
}

Migration verified_shadow() {
    auto migration = copied_shadow();
    migration.verify = {VerifyState::clean, 10, 0, 4, 5};
    return migration;
}

/// `members` replace those of a note that has no doubt and no `proven_at`.
Migration with_note(Migration migration, std::string_view members) {
    auto note = boost::json::parse(
        R"({"partial": false, "doubt": "", "doubt_since": 0, "cause": "other", "failed_over_at": 0})");
    const auto given = boost::json::parse(members);
    for (const auto& [name, value] : given.as_object()) note.as_object()[name] = value;
    EXPECT_TRUE(read_old_proof(boost::json::serialize(note), false, migration));
    return migration;
}

TEST(OldProof, AMigrationWithoutANoteIsProvenOnlyByItsVerify) {
    auto copied = copied_shadow();
    ASSERT_TRUE(read_old_proof("", false, copied));
    EXPECT_FALSE(copied.sync.proven_at);
    EXPECT_FALSE(copied.sync.is_partial);

    auto verified = verified_shadow();
    ASSERT_TRUE(read_old_proof("", false, verified));
    EXPECT_EQ(verified.sync.proven_at, 5);
    EXPECT_TRUE(is_verified(verified));
}

TEST(OldProof, AnOutdatedCopyBecomesADoubt) {
    auto migration = verified_shadow();
    ASSERT_TRUE(read_old_proof("", true, migration));
    EXPECT_FALSE(migration.sync.proven_at);
    EXPECT_TRUE(migration.sync.doubts.rows().is_all());
}

TEST(OldProof, ADoubtWithoutAnExtentIsAboutAllRows) {
    const auto migration =
        with_note(verified_shadow(), R"({"proven_at": -1, "only_copy": true, "doubt": "a restart", "doubt_since": 6})");
    EXPECT_TRUE(migration.sync.doubts.rows().is_all());
    EXPECT_TRUE(migration.sync.has_only_copy);
    EXPECT_FALSE(migration.sync.proven_at);
}

TEST(OldProof, AVerifyCountsAndACopyIsChecked) {
    EXPECT_TRUE(is_verified(with_note(verified_shadow(), R"({"proven_at": 5})")));

    const auto copied = with_note(copied_shadow(), R"({"proven_at": 3})");
    const auto health = control::health_of(copied, {.now = Micros(Seconds(60)).count()});
    EXPECT_EQ(health.next_job, control::NextJob::verify);
    EXPECT_TRUE(health.starts_next_job);

    auto copying = copied_shadow();
    copying.copy = {CopyState::running, 0, std::nullopt};
    EXPECT_FALSE(with_note(copying, R"({"proven_at": 3})").sync.proven_at);
}

TEST(OldProof, TheExactProofWinsOverItsSummary) {
    const auto migration = with_note(verified_shadow(), R"({"proven_at": -1, "only_copy": true, "doubt": "a restart",
        "proof": {"proven_at": 5, "only_copy": false, "doubts_only": false, "doubts": [
            {"cause": "primary_lost", "why": "a restart", "rows": [["ks", "a", 1, 2]], "since": 6}]}})");
    EXPECT_EQ(migration.sync.proven_at, 5);
    EXPECT_FALSE(migration.sync.has_only_copy);
    EXPECT_TRUE(migration.sync.is_primary_suspect());
    EXPECT_FALSE(migration.sync.doubts.rows().is_all());

    auto again = migration;
    ASSERT_TRUE(read_old_proof(control::encode_sync(migration), false, again));
    EXPECT_EQ(again.sync, migration.sync);
}

TEST(OldProof, AProofEndsWithTheShadowing) {
    const auto cancelled = with_note({}, R"({"proven_at": 5})");
    EXPECT_FALSE(cancelled.sync.proven_at);
}

TEST(OldProof, AFailoverIsMarkedAsOne) {
    EXPECT_TRUE(with_note(verified_shadow(), R"({"proven_at": 5, "failed_over_at": 7})").sync.was_failover);
}

}  // namespace
}  // namespace penumbra::upgrade
