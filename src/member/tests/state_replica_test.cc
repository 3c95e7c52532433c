#include "member/state_replica.h"

#include <fstream>

#include <gtest/gtest.h>

#include "etcd/tests/etcd_server.h"
#include "member/founding.h"
#include "member/rebuild.h"
#include "storage/tests/temp_directory.h"

namespace penumbra::member {
namespace {

/// One proxy has seen a scope completed. The other was down by then, and etcd is restored to that time.
class RestoredEtcd : public ::testing::Test {
  protected:
    static constexpr fleet::MemberId kCurrent{1}, kStale{2};
    static constexpr routing::ScopeId kScope{1};

    void SetUp() override {
        ASSERT_TRUE(store_.look_up());
        fleet::Record record;
        record.take_over(kCurrent, false, {});
        record.enter(kStale);
        record.stamp(10);
        snapshot_ = store_.write(fleet::Revision(0), record).value();
        ASSERT_FALSE(view_of(kStale, snapshot_).is_older);
        record.move(kScope, routing::Phase::target_only);
        record.stamp(11);
        latest_ = store_.write(snapshot_.revision, record).value();
        ASSERT_FALSE(view_of(kCurrent, latest_).is_older);
        ASSERT_TRUE(store_.write(latest_.revision, *snapshot_.record));
    }
    /// As a process that has just started.
    StateReplica::View view_of(fleet::MemberId id, const fleet::Stored& known = {}) {
        return StateReplica(etcd_, (id == kCurrent ? current_ : stale_).path(), id)
            .refresh(known, std::nullopt)
            .value();
    }

    const etcd::Options etcd_ =
        etcd::testing::EtcdServer::shared().state(::testing::UnitTest::GetInstance()->current_test_info()->name());
    FleetStore store_{etcd_};
    storage::testing::TempDirectory current_, stale_;
    fleet::Stored snapshot_, latest_;
};

TEST_F(RestoredEtcd, StopsAProxyThatCouldNotKnow) {
    EXPECT_FALSE(view_of(kStale).is_older);
    EXPECT_TRUE(view_of(kCurrent).is_older);
    EXPECT_TRUE(view_of(kStale).is_behind);
    EXPECT_FALSE(view_of(kCurrent).is_behind);
}

TEST_F(RestoredEtcd, IsRebuiltFromTheNewestCopy) {
    const auto secret = view_of(kCurrent).secret;
    EXPECT_FALSE(rebuild_fleet(etcd_, {}, false)) << "one copy is missing";
    ASSERT_TRUE(view_of(kStale).is_older);
    ASSERT_TRUE(rebuild_fleet(etcd_, {}, false).value());
    const auto rebuilt = store_.read().value();
    EXPECT_EQ(rebuilt.record->scope(kScope).phase, routing::Phase::target_only);
    EXPECT_GT(rebuilt.revision, latest_.revision);
    EXPECT_FALSE(view_of(kCurrent, latest_).is_older);
    EXPECT_FALSE(view_of(kStale).is_older);
    EXPECT_EQ(view_of(kStale).secret, secret);
    EXPECT_FALSE(rebuild_fleet(etcd_, {}, false).value()) << "nothing is left to rebuild";
}

TEST_F(RestoredEtcd, NamesADamagedCopy) {
    std::fstream(current_.path() / "fleet.copy").seekp(8).put('!');
    const auto loaded = load_fleet_copy(current_.path());
    ASSERT_FALSE(loaded);
    EXPECT_NE(loaded.error().what.find("fleet.copy"), std::string::npos);
}

TEST_F(RestoredEtcd, IsNotSuspectedAfterASingleProcessHadTheState) {
    const control::StatePlace place{stale_.path(), etcd_};
    ASSERT_TRUE(dissolve_fleet(place));
    EXPECT_EQ(store_.read().value().revision, fleet::Revision(0));
    EXPECT_TRUE(view_of(kCurrent).is_older);
    ASSERT_TRUE(found_fleet_again(place, kStale));
    EXPECT_FALSE(view_of(kCurrent).is_older);
}

}  // namespace
}  // namespace penumbra::member
