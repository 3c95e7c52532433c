#include "proxy/plan/json_key.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cql/types/scalars.h"

namespace penumbra::proxy {

namespace {

TEST(JsonKey, FindsOnlyTheTopLevelMember) {
    EXPECT_EQ(json_member(R"({"a": {"t": 1}, "b": "\", \"t\": 2", "c": [1, {"t": 3}], "t" : 4 })", "t"), "4");
    EXPECT_EQ(json_member(R"({"a": {"t": 1}})", "t"), std::nullopt);
}

TEST(JsonKey, MatchesNamesAsCqlDoes) {
    EXPECT_EQ(json_member(R"({"TENANT": 1})", "tenant"), "1");
    EXPECT_EQ(json_member(R"({"\u0074enant": 1})", "tenant"), "1");
    EXPECT_EQ(json_member(R"({"Tenant": 1, "\"Tenant\"": 2})", "Tenant"), "2");
}

TEST(JsonKey, GivesNothingForAmbiguousOrBrokenText) {
    for (const auto* text : {R"({"t": 1, "T": 2})", "", "{", "[1]", R"({"t)", R"({"a": "\)"})
        EXPECT_EQ(json_member(text, "t"), std::nullopt) << text;
}

TEST(JsonKey, ConvertsScalars) {
    const auto& integer = *cql::scalar(cql::TypeKind::int_);
    const auto& text = *cql::scalar(cql::TypeKind::text);
    EXPECT_EQ(json_key_value(integer, " 7"), cql::encode_int(7));
    EXPECT_EQ(json_key_value(integer, R"("7")"), cql::encode_int(7));
    EXPECT_EQ(json_key_value(text, R"("a\u00e9")"), cql::encode_text("aé"));
    EXPECT_EQ(json_key_value(text, "null"), std::nullopt);
    EXPECT_EQ(json_key_value(*cql::scalar(cql::TypeKind::timestamp), R"("2026-01-01 10:00")"), std::nullopt)
        << "the server's zone decides";
}

}  // namespace

}  // namespace penumbra::proxy
