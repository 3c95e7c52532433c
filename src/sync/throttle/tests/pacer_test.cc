#include "sync/throttle/pacer.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"

namespace penumbra::sync {
namespace {

std::size_t first_window(routing::Side far, Millis round_trip) {
    cluster::testing::Loop loop;
    Pacer pacer({{}, [=](routing::Side side) { return side == far ? round_trip : Millis(0); }, {}});
    std::size_t window = 0;
    loop.on([&] { window = pacer.window(); });
    loop.turn();
    return window;
}

TEST(Pacer, TheFirstWindowFillsALongLinkAndAllowsForBursts) {
    const auto steady = static_cast<std::size_t>(Window::kFirstLoad * Window(Millis(80)).stretch());
    EXPECT_GT(steady, 80U) << "1,000 requests a second";
    for (const auto far : routing::kSides) {
        EXPECT_EQ(first_window(far, Millis(0)), Window::kFirstLoad);
        EXPECT_GT(first_window(far, Millis(80)), steady);
        EXPECT_EQ(first_window(far, Millis(5000)), Pacer::kMaxWindow);
    }
}

}  // namespace
}  // namespace penumbra::sync
