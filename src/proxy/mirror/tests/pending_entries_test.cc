#include "proxy/mirror/pending_entries.h"

#include <gtest/gtest.h>

#include "proxy/tests/support/request_parts.h"

namespace penumbra::proxy::testing {
namespace {

class EntriesOfAWrite : public RequestParts, public PendingEntries::Listener {
  public:
    void on_intents_end(const Error* failure) override { has_intents = failure == nullptr; }
    void on_append_end() override { ++append_ends; }
    void on_follow_ups_end() override {}

  protected:
    void SetUp() override {
        RequestParts::SetUp();
        entries.emplace(*shard, request, *this);
    }
    void append(PendingForm form, LegOutcome on_primary) {
        const LegResult result{Side::source, on_primary};
        on([&] { entries->append(form, {.primary = result, .acceptance = acceptance_of(request, result)}); });
        world.loop.until([this] { return entries->state() != Owing::appending; });
    }

    std::optional<PendingEntries> entries;
    bool has_intents = false;
    int append_ends = 0;
};

TEST_F(EntriesOfAWrite, AreReplayedOnlyAfterTheirRelease) {
    receive(kAcmeWrite);
    append(PendingForm::statement, LegOutcome::ok);
    EXPECT_EQ(entries->state(), Owing::durable);
    EXPECT_EQ(append_ends, 1);
    EXPECT_TRUE(world.owed(Side::target).empty());
    on([this] { entries->release(); });
    EXPECT_EQ(world.owed(Side::target).size(), 1U);
}

TEST_F(EntriesOfAWrite, AreGoneOnceAcknowledged) {
    receive(kAcmeWrite);
    append(PendingForm::statement, LegOutcome::ok);
    on([this] { entries->acknowledge(); });
    world.loop.until([this] { return world.journal->owed_entries() == 0; });
}

TEST_F(EntriesOfAWrite, LeaveNoLargeBufferInTheShard) {
    constexpr std::size_t kLarge = 10'000'000;
    receive(kAcmeWrite);
    shard->scratch().reserve(kLarge);  // as the payload of a large write does
    append(PendingForm::statement, LegOutcome::ok);
    EXPECT_EQ(entries->state(), Owing::durable);
    EXPECT_LT(shard->scratch().capacity(), kLarge);
}

TEST_F(EntriesOfAWrite, AreRangesInAFullJournal) {
    world.set_journal_quota(0);
    receive(kAcmeWrite);
    append(PendingForm::statement, LegOutcome::ok);
    EXPECT_TRUE(entries->are_ranges());
    entries->reset();
    EXPECT_FALSE(entries->are_ranges());
    EXPECT_EQ(entries->state(), Owing::no);
}

TEST_F(EntriesOfAWrite, AreItsIntentsAfterAnUnknownOutcome) {
    receive(kAcmeCount);
    EXPECT_FALSE(on([this] { return entries->append_intents(); }));
    world.context().options.durability = Durability::intent;
    EXPECT_TRUE(on([this] { return entries->append_intents(); }));
    world.loop.until([this] { return has_intents; });
    append(PendingForm::rows, LegOutcome::unknown);
    EXPECT_EQ(append_ends, 0);
    on([this] { entries->release(); });
    EXPECT_EQ(world.owed(Side::target).size(), 1U);
}

}  // namespace
}  // namespace penumbra::proxy::testing
