#include "routing/tenant_table.h"

#include <map>
#include <random>

#include <gtest/gtest.h>

namespace penumbra::routing {
namespace {

Bytes some_key(std::mt19937_64& random) {
    // Mostly uuids that differ in few bits, as those counted up do, and keys of every other length.
    Bytes key(random() % 3 != 0 ? 16 : random() % 40);
    for (auto& byte : key) byte = static_cast<Byte>(random() % 4 == 0 ? random() % 8 : 0);
    return key;
}

constexpr auto kAny = [](TenantTable::Owner) { return true; };

TEST(TenantTable, FindsWhatWasPutLastAndNothingElse) {
    for (unsigned seed = 1; seed <= 20; ++seed) {
        std::mt19937_64 random(seed);
        TenantTable table;
        std::map<Bytes, std::uint32_t> expected;
        for (std::uint32_t i = 0; i < 2'000; ++i) {
            const auto key = some_key(random);
            table.put(key, {i, i % 7});
            expected[key] = i;
            const auto other = some_key(random);
            const auto* found = table.find(other, kAny);
            const auto known = expected.find(other);
            ASSERT_EQ(found != nullptr, known != expected.end());
            if (found) {
                EXPECT_EQ(found->migration, known->second);
            }
        }
        for (const auto& [key, migration] : expected) {
            ASSERT_NE(table.find(key, kAny), nullptr);
            EXPECT_EQ(table.find(key, kAny)->migration, migration);
            EXPECT_EQ(table.find(key, kAny)->selector, migration % 7);
        }
    }
}

TEST(TenantTable, OfNobodyFindsNobody) {
    const TenantTable table;
    EXPECT_EQ(table.find(Bytes(16, 1), kAny), nullptr);
    EXPECT_EQ(table.find({}, kAny), nullptr);
}

}  // namespace
}  // namespace penumbra::routing
