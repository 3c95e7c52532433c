#include "sync/throttle/page_size.h"

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

TEST(PageSize, GrowsWhileRowsAreSmall) {
    PageSize size(500);
    EXPECT_LE(size.rows(), 8) << "nobody knows how large they are";
    for (int i = 0; i < 8; ++i)
        size.came(static_cast<std::size_t>(size.rows()), 100 * static_cast<std::size_t>(size.rows()));
    EXPECT_EQ(size.rows(), 500);
}

TEST(PageSize, StaysNearAMegabyte) {
    PageSize size(500);
    for (int i = 0; i < 8; ++i)
        size.came(static_cast<std::size_t>(size.rows()), (64 << 10) * static_cast<std::size_t>(size.rows()));
    EXPECT_EQ(size.rows(), 16);
    size.came(16, 16 << 20);
    EXPECT_EQ(size.rows(), 1);
    size.came(1, 100);
    EXPECT_EQ(size.rows(), 4) << "the next may be large again";
}

TEST(PageSize, ShrinksToOneRow) {
    PageSize size(500);
    for (int i = 0; i < 8; ++i) size.came(100, 100);
    int steps = 0;
    while (size.shrink()) ++steps;
    EXPECT_EQ(size.rows(), 1);
    EXPECT_LE(steps, 4);
    EXPECT_FALSE(PageSize(1).shrink());
}

}  // namespace
}  // namespace penumbra::sync
