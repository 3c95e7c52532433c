#include "sync/pending/head.h"

#include <gtest/gtest.h>

#include "sync/pending/owed_write.h"
#include "sync/tests/accepted.h"

namespace penumbra::sync {
namespace {

Bytes with_a_statement(Bytes head) {
    encode_owed_statement(testing::kAccepted, "ks", {}, {}, Bytes{1, 2, 3}, head);
    return head;
}

TEST(PayloadHead, DefaultTtlsComeBackWithTheirStatement) {
    Bytes head;
    DefaultTtls::append(head, "ks", "a", 60);
    DefaultTtls::append(head, "ks", "b", 0);
    const auto size = head.size();
    DefaultTtls::append(head, "ks", "a", 60);
    EXPECT_EQ(head.size(), size) << "a table is stored once";
    const auto payload = with_a_statement(head);
    EXPECT_TRUE(equal(split_head(payload).head, head));
    EXPECT_TRUE(equal(split_head(payload).rest, with_a_statement({})));
    const auto ttls = std::get<OwedStatement>(decode_owed(payload).value()).default_ttls;
    EXPECT_EQ(ttls.of("ks", "a"), 60);
    EXPECT_EQ(ttls.of("ks", "b"), 0);
    EXPECT_EQ(ttls.of("k", "sa"), std::nullopt);
    EXPECT_FALSE(FollowUpTerms::decode(payload).value());
}

TEST(PayloadHead, TheTermsOfAFollowUpComeBack) {
    for (const auto& terms : {FollowUpTerms{1, 2, {}, true, false}, FollowUpTerms{3, 4, -5, false, true}}) {
        const auto payload = with_a_statement(terms.encode());
        const auto read = FollowUpTerms::decode(payload).value().value();
        EXPECT_EQ(read.not_before, terms.not_before);
        EXPECT_EQ(read.give_up_at, terms.give_up_at);
        EXPECT_EQ(read.list_timestamp, terms.list_timestamp);
        EXPECT_EQ(read.is_refused, terms.is_refused);
        EXPECT_EQ(read.is_unawaited, terms.is_unawaited);
        EXPECT_TRUE(DefaultTtls::decode(payload).value().empty());
    }
}

TEST(PayloadHead, AFootprintStandsAloneOrFollowsAnotherHead) {
    for (auto head : {Bytes(), FollowUpTerms{1, 2}.encode()}) {
        const bool has_terms = !head.empty();
        EXPECT_EQ(Footprint::decode(with_a_statement(head)).value().removed, kAllColumns);
        Footprint{6, 2, false}.append_to(head);
        const auto payload = with_a_statement(head);
        EXPECT_TRUE(equal(split_head(payload).rest, with_a_statement({})));
        EXPECT_EQ(FollowUpTerms::decode(payload).value().has_value(), has_terms);
        const auto footprint = Footprint::decode(payload).value();
        EXPECT_EQ(footprint.narrow(Drift::either_behind, 1, INT64_MAX), Drift::form);
        EXPECT_EQ(footprint.narrow(Drift::either_behind, 2, INT64_MAX), Drift::shadow_behind);
        EXPECT_EQ(footprint.narrow(Drift::either_behind, 4, INT64_MAX), Drift::shadow_lacks);
    }
}

TEST(PayloadHead, AWriteExplainsAMissingValueOnceItsTtlHasEnded) {
    Bytes head;
    Footprint{6, 0, false, 100}.append_to(head);
    const auto payload = with_a_statement(head);
    EXPECT_TRUE(equal(split_head(payload).rest, with_a_statement({})));
    const auto footprint = Footprint::decode(payload).value();
    EXPECT_EQ(footprint.narrow(Drift::either_behind, 4, 99), Drift::shadow_lacks);
    EXPECT_EQ(footprint.narrow(Drift::either_behind, 4, 100), Drift::shadow_behind);
    EXPECT_EQ(footprint.narrow(Drift::either_behind, 1, 100), Drift::form);
}

TEST(PayloadHead, APayloadMayHaveNone) {
    for (const auto& payload : {with_a_statement({}), Bytes()}) {
        EXPECT_TRUE(split_head(payload).head.empty());
        EXPECT_TRUE(equal(split_head(payload).rest, payload));
        EXPECT_TRUE(DefaultTtls::decode(payload).value().empty());
        EXPECT_FALSE(FollowUpTerms::decode(payload).value());
    }
}

TEST(PayloadHead, ATruncatedOrSecondHeadIsAnError) {
    Bytes ttls;
    DefaultTtls::append(ttls, "ks", "a", 60);
    const auto terms = FollowUpTerms{1, 2, 3}.encode();
    for (const auto& head : {ttls, terms}) {
        for (std::size_t size = 0; size <= head.size(); ++size)
            EXPECT_FALSE(decode_owed(BytesView(head).first(size))) << size;
    }
    EXPECT_FALSE(DefaultTtls::decode(BytesView(ttls).first(ttls.size() - 1)));
    EXPECT_FALSE(FollowUpTerms::decode(BytesView(terms).first(terms.size() - 1)));
    DefaultTtls::append(ttls, "ks", "b", 60);
    auto both = terms;
    std::ranges::copy(ttls, std::back_inserter(both));
    EXPECT_FALSE(decode_owed(with_a_statement(both)));
}

}  // namespace
}  // namespace penumbra::sync
