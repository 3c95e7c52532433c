#include "proxy/mirror/mirrored_write.h"

#include <gtest/gtest.h>

#include "proxy/tests/support/request_parts.h"

namespace penumbra::proxy::testing {
namespace {

/// Stands in for the Exchange.
struct WriteOwner final : MirroredWrite::Coordinator {
    void advance() override { is_complete = write->run(); }
    void on_shadow_end(const cql::FrameView* frame, const Error* error) override {
        write->shadow().record_end(frame, error);
        advance();
    }
    void on_primary_end(const cql::FrameView*, const Error*) override {}
    void on_request_deadline() override {}
    void on_shadow_deadline() override {}
    void on_grace_end() override {}
    void on_memory_shortage() override {}
    void start() override {}
    void send_legs() override {}
    void finish() override {}
    void ask_leader(bool /*may_be_applied*/) override {}

    std::optional<MirroredWrite> write;
    bool is_complete = false;
};

class WriteToBoth : public RequestParts {
  protected:
    /// The primary has applied the write when this returns.
    std::int16_t begin(const std::string& text, bool is_shared = false) {
        const auto stream = receive(text);
        on([this, is_shared] {
            request.flags.is_shared = is_shared;
            request.flags.is_mirrored = true;
            request.timestamp = shard->timestamps(routing::Side::source).next();
            EXPECT_TRUE(owner.write.emplace(*shard, request, *primary, *response, owner).begin());
            primary->adopt({Side::source, LegOutcome::ok});
            owner.write->on_primary_adopted();
            owner.advance();
        });
        return stream;
    }
    void complete() {
        world.loop.until([this] { return owner.is_complete; });
        on([this] {
            owner.write->end();
            owner.write->reset();
        });
    }

    WriteOwner owner;
};

TEST_F(WriteToBoth, LeavesNothingPendingIfTheShadowTakesIt) {
    EXPECT_TRUE(Client::is_result(client->wait(begin(kAcmeWrite))));
    complete();
    EXPECT_EQ(world.target->applied.size(), 1U);
    EXPECT_TRUE(world.owed(Side::target).empty());
}

TEST_F(WriteToBoth, IsAcknowledgedFromTheJournalWhenItsShadowIsShed) {
    world.target->on_request = [](const auto&) {};
    const auto stream = begin(kAcmeWrite);
    EXPECT_FALSE(response->is_answered());
    on([this] { owner.write->shed_shadow(); });
    EXPECT_TRUE(Client::is_result(client->wait(stream)));
    complete();
    EXPECT_EQ(shard->counters().shadow_given_up, 1U);
    EXPECT_EQ(world.owed(Side::target).size(), 1U);
}

TEST_F(WriteToBoth, DoesNotAskAShadowWhoseCircuitIsOpen) {
    on([this] { shard->breaker(Side::target).trip(Shard::here().now()); });
    begin(kAcmeWrite);
    complete();
    EXPECT_EQ(shard->counters().shadow_not_sent, 1U);
    EXPECT_TRUE(world.target->asked.empty());
}

TEST_F(WriteToBoth, GetsAFullFollowUpIfNeitherTheShadowNorTheLeaderTakesItFromAFollower) {
    // The shard has no share any more, so the shadow is not asked.
    begin(kAcmeWrite, true);
    ASSERT_TRUE(owner.write->has_asked_leader());
    on([this] {
        owner.write->on_leader_end(AtLeader::unanswered);
        owner.advance();
    });
    complete();
    const auto follow_ups = world.follow_ups_for(Side::target);
    ASSERT_EQ(follow_ups.size(), 1U);
    const auto terms = sync::FollowUpTerms::decode(world.journal->read(follow_ups.front().entry.id).value()).value();
    ASSERT_TRUE(terms.has_value());
    EXPECT_GT(terms->give_up_at, terms->not_before) << "one that is only for a TTL may be left out";
}

TEST_F(WriteToBoth, RegistersAListChangeUntilItsEnd) {
    begin(kAcmeAppend);
    EXPECT_TRUE(owner.write->shadow().compares_lists());
    auto& lists = *world.context().list_writes;
    EXPECT_TRUE(lists.begin(*request.token));
    lists.end(*request.token);
    complete();
    EXPECT_FALSE(owner.write->shadow().compares_lists());
    EXPECT_FALSE(lists.begin(*request.token));
}

}  // namespace
}  // namespace penumbra::proxy::testing
