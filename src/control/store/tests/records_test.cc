#include "control/store/records.h"

#include <gtest/gtest.h>

namespace penumbra::control {
namespace {

TEST(StoredRecords, ADamagedOneIsAnErrorAndNoEmptyList) {
    for (const auto* text : {"[", "7", "[7]"}) {
        EXPECT_EQ(decode_texts(text).error().code, Errc::corrupt) << text;
        EXPECT_EQ(decode_gates(text).error().code, Errc::corrupt) << text;
        EXPECT_EQ(decode_report(text).error().code, Errc::corrupt) << text;
    }
}

}  // namespace
}  // namespace penumbra::control
