#include "proxy/exchange/exchange_pool.h"

#include <gtest/gtest.h>

#include "proxy/shard/request_cost.h"
#include "proxy/tests/support/request_parts.h"

namespace penumbra::proxy::testing {
namespace {

using PoolOfExchanges = RequestParts;

TEST_F(PoolOfExchanges, ReusesAnExchangeAndReturnsItsMemory) {
    on([this] {
        const auto before = shard->memory().used();
        {
            ExchangePool pool(*shard);
            auto* first = pool.take(100);
            pool.charge(*first, 50);
            EXPECT_FALSE(pool.is_idle());
            EXPECT_EQ(shard->memory().used(), before + sizeof(Exchange) + request_cost(100) + 50);
            pool.give_back(*first);
            EXPECT_TRUE(pool.is_idle());
            EXPECT_EQ(pool.take(100), first);
            pool.give_back(*first);
        }
        EXPECT_EQ(shard->memory().used(), before);
    });
}

TEST_F(PoolOfExchanges, RefusesPastTheBudgetUnlessTheRequestWasAdmitted) {
    on([this] {
        ExchangePool pool(*shard);
        shard->memory().set_limit(shard->memory().used() + request_cost(100) - 1);
        EXPECT_EQ(pool.take(100), nullptr);
        auto* part = pool.take(100, Stream::Refusal::never);
        ASSERT_NE(part, nullptr);
        pool.give_back(*part);
    });
}

}  // namespace
}  // namespace penumbra::proxy::testing
