#include "sync/rows/token_set.h"

#include <random>
#include <set>

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

TEST(TokenSet, AgreesWithASetOfSingleTokens) {
    std::mt19937 random(1);
    TokenSet ranges;
    std::set<int> tokens;
    for (int step = 0; step < 2000; ++step) {
        const auto start = static_cast<int>(random() % 60), end = start + static_cast<int>(random() % 9);
        const TokenRange range{cql::Token(start), cql::Token(end)};
        if (random() % 2 == 0) {
            ranges.add(range);
            for (int token = start + 1; token <= end; ++token) tokens.insert(token);
        } else {
            std::int64_t removed = 0;
            for (const auto& part : ranges.remove(range)) removed += part.end.value() - part.start.value();
            ASSERT_EQ(removed, std::erase_if(tokens, [&](int token) { return start < token && token <= end; }));
        }
        std::size_t runs = 0;
        for (int token = 0; token < 70; ++token) {
            ASSERT_EQ(ranges.contains(cql::Token(token)), tokens.contains(token));
            runs += tokens.contains(token) && !tokens.contains(token - 1) ? 1 : 0;
        }
        ASSERT_EQ(ranges.ranges().size(), runs);
    }
}

TEST(TokenSet, APrefixIsNeverEmptyOrTooWide) {
    EXPECT_EQ(prefix_of({}, 2), TokenRange{});
    EXPECT_EQ(prefix_of({}, 0.5).end, cql::Token(0));
    EXPECT_EQ(prefix_of({cql::Token(5), cql::Token(9)}, 0).end, cql::Token(6));
}

}  // namespace
}  // namespace penumbra::sync
