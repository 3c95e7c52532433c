#include "control/checks/find_row.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "sync/tests/fake_session.h"

namespace penumbra::control {
namespace {

TEST(FindRow, AClusterThatIsNotKnownYetIsNotEmpty) {
    cluster::testing::Loop loop;
    sync::testing::FakeSession session;
    session.schema_now = [] { return nullptr; };
    const auto found = loop.run<Result<std::optional<std::string>>>(
        [&] { return find_row(&session, RowQuestion{"shop", "products", "", {}, true}, Deadline::never()); });
    ASSERT_FALSE(found);
    EXPECT_EQ(found.error().code, Errc::unavailable);
}

}  // namespace
}  // namespace penumbra::control
