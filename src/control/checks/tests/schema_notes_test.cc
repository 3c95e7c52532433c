#include "control/checks/schema_notes.h"

#include <gmock/gmock.h>

#include "control/store/routing_state.h"
#include "control/tests/fakes.h"

namespace penumbra::control {
namespace {

using ::testing::ElementsAre;

TEST(WayBack, NamesWhatOnlyTheTargetHas) {
    const auto source = testing::shop_schema();
    auto target = *source;
    auto table = *target.table("shop", "orders");
    table.indexes.push_back({"by_total", "total", "", {}});
    target.add_table(table);
    table.name = "new_orders";
    target.add_table(table);
    const auto way = check_way_back(*source, target, {}, {});
    EXPECT_THAT(way.problems, ElementsAre("shop.orders has no index on total"));
    EXPECT_THAT(way.target_only, ElementsAre("shop.new_orders"));
}

TEST(SuspendedParts, AreInTheStateThatIsBackedUpAndRebuilt) {
    const Adjustment view{routing::Side::target, "shop", "orders", Adjustment::Kind::view, "By", "", "CREATE …", true};
    RoutingState state;
    state.adjustments.emplace(view.key(), view);
    EXPECT_EQ(decode_routing_state(encode(state)).value().adjustments, state.adjustments);
}

}  // namespace
}  // namespace penumbra::control
