#include "fleet/codec.h"

#include <random>

#include <gtest/gtest.h>

namespace penumbra::fleet {
namespace {

Record full_record() {
    Record record;
    record.term = Term(7);
    record.leader = MemberId(2);
    record.stamp(0x1234567890abcdef);
    record.epoch = Epoch(99);
    record.members = {MemberId(1), MemberId(2)};
    record.removed = {MemberId(9)};
    record.needs_store = true;
    record.announced = Round(2);
    record.generation = 1;
    record.journals = {{Term(5), {MemberId(9), FormerJournal::State::lost, {ScopeId(4)}}}, {Term(6), {MemberId(1)}}};
    record.scopes = {{ScopeId(0), {}},
                     {ScopeId(3), {Phase::source_only, Epoch(98)}},
                     {ScopeId(4), {Phase::target_primary, Epoch(40)}},
                     {ScopeId(70000), {Phase::target_only}}};
    return record;
}

Message message_of(decltype(Message::what) what) {
    return {{Revision(12), std::make_shared<const Record>(full_record())}, std::move(what)};
}

Bytes encoded(const Message& message, Revision known = Revision(0)) {
    Bytes out;
    encode(message, known, out);
    return out;
}

TEST(Codec, EveryMessageComesBackAsItWas) {
    const auto beat = decode(encoded(message_of(Beat{Term(7), Round(3), Round(2), Scopes{ScopeId(4)}})));
    ASSERT_TRUE(beat) << beat.error().what;
    EXPECT_EQ(beat.value().stored.revision, Revision(12));
    EXPECT_EQ(*beat.value().stored.record, full_record());
    EXPECT_EQ(std::get<Beat>(beat.value().what).echo, Round(2));
    EXPECT_EQ(std::get<Beat>(beat.value().what).written, Scopes{ScopeId(4)});

    const auto answer = decode(encoded(message_of(Answer{Term(7), Round(3), Epoch(98)})));
    ASSERT_TRUE(answer) << answer.error().what;
    EXPECT_EQ(std::get<Answer>(answer.value().what).settled, Epoch(98));

    const auto hello = decode(encoded(message_of(Hello{})));
    ASSERT_TRUE(hello) << hello.error().what;
    EXPECT_TRUE(std::holds_alternative<Hello>(hello.value().what));

    const auto offer = decode(encoded(message_of(Relieve{Term(7), Round(4)})));
    ASSERT_TRUE(offer) << offer.error().what;
    EXPECT_EQ(std::get<Relieve>(offer.value().what).round, Round(4));
}

TEST(Codec, ARecordThatTheOtherSideHasIsLeftOut) {
    const auto bytes = encoded(message_of(Beat{Term(7), Round(3), Round(2), Scopes{ScopeId(4)}}), Revision(12));
    EXPECT_EQ(bytes.size(), 1 + 3 * 8 + 8 + 8);
    const auto message = decode(bytes);
    ASSERT_TRUE(message);
    EXPECT_EQ(message.value().stored.revision, Revision(0));  // older than any, so a member learns nothing from it
}

TEST(Codec, AMessageThatEndsEarlyOrLateIsRefused) {
    auto bytes = encoded(message_of(Answer{Term(7), Round(3), Epoch(98)}));
    for (std::size_t size = 0; size < bytes.size(); ++size) {
        const auto message = decode(BytesView(bytes).first(size));
        ASSERT_FALSE(message) << size;
        EXPECT_EQ(message.error().code, Errc::malformed);
    }
    bytes.push_back(0);
    const auto message = decode(bytes);
    ASSERT_FALSE(message);
    EXPECT_EQ(message.error().what, "1 extra bytes after a message from another proxy");
}

TEST(Codec, WhatNoMemberWouldWriteIsRefused) {
    const auto refuses = [](const Record& record) {
        Bytes bytes;
        Writer out(bytes);
        encode(record, out);
        Reader in(bytes);
        return !decode_record(in);
    };
    auto record = full_record();
    EXPECT_FALSE(refuses(record));
    record.scopes[ScopeId(4)].forwarded.reset();  // shadowed, and served by every member
    EXPECT_TRUE(refuses(record));

    // 4 billion members in 4 bytes, then in descending order.
    Bytes bytes(8 + 4 + 8 + 8, 0);
    Writer out(bytes);
    out.u32(0xffffffff);
    out.u32(1);
    Reader many(bytes);
    EXPECT_FALSE(decode_record(many));
    bytes.resize(28);
    out.u32(2);
    out.u32(2);
    out.u32(1);
    Reader descending(bytes);
    const auto result = decode_record(descending);
    ASSERT_FALSE(result);
    EXPECT_EQ(result.error().what, "a list in the fleet record is not in ascending order");
}

TEST(Codec, ChangedBytesAreRefusedOrHaveOneForm) {
    const auto good = encoded(message_of(Beat{Term(7), Round(3), Round(2), Scopes{ScopeId(4)}}));
    std::mt19937 random(1);
    int read = 0;
    for (int i = 0; i < 20000; ++i) {
        auto bytes = good;
        for (auto n = 1 + random() % 3; n > 0; --n) {
            const auto at = random() % bytes.size();
            bytes[at] = static_cast<Byte>(random());
        }
        const auto message = decode(bytes);
        if (!message || message.value().stored.revision == Revision(0)) continue;
        ++read;
        const auto again = decode(encoded(message.value()));
        ASSERT_TRUE(again);
        EXPECT_EQ(*again.value().stored.record, *message.value().stored.record);
    }
    EXPECT_GT(read, 1000);
}

}  // namespace
}  // namespace penumbra::fleet
