#include <fmt/format.h>

#include "base/tests/excess.h"
#include "journal/format.h"
#include "journal/tests/fixture.h"

namespace penumbra::journal {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// A payload that begins with `T` has tag 1, with `U` tag 128, and with `P` the resident tag 2.
class SpillTest : public JournalFixture {
  protected:
    void SetUp() override {
        options.window = 2;
        options.segment_bytes = 1 << 16;
        options.resident_tags = 2;
        options.tags_of = [](BytesView payload) -> Tags {
            const auto first = payload.empty() ? 0 : payload[0];
            return first == 'T' ? 1 : first == 'P' ? 2 : first == 'U' ? 128 : 0;
        };
        open();
    }
    std::vector<EntryId> release_all(const Strings& payloads, std::uint32_t scope = 1) {
        std::vector<EntryId> ids;
        for (const auto& id : append_all(payloads, scope)) ids.push_back(id.value());
        for (const auto id : ids) journal->release(id);
        return ids;
    }
    void damage(std::size_t at) {
        auto bytes = disk->contents(file_);
        bytes.at(at) ^= 1;
        disk->set_contents(file_, bytes);
    }

    const std::string file_ = fmt::format("{}/{}", kStream1, segment_name(SegmentId(1)));
};

TEST_F(SpillTest, EntriesPastTheWindowAreCountedAndLoadedInOrder) {
    const Excess excess;
    const auto began = clock.wall_micros();
    const auto ids = release_all({"a", "b", "c", "d", "e"});
    clock.advance(Seconds(5));
    const auto last = append("f");
    EXPECT_EQ(journal->first_under_way(1, 1), last);
    const auto version = journal->changed().version();
    EXPECT_TRUE(journal->release(last));
    EXPECT_EQ(journal->changed().version(), version) << "a spill is no news";
    EXPECT_EQ(journal->first_under_way(1, 1), journal->next_id());
    EXPECT_THAT(owed(), ElementsAre("a", "b"));
    EXPECT_EQ(journal->owed_of(1, 1).on_disk, 6u);
    EXPECT_EQ(journal->resident_entries(), 2u);
    EXPECT_EQ(journal->spilled(1, 1).untagged.value().id, ids[2]);
    EXPECT_FALSE(journal->can_load(1));
    const auto seen = journal->offered_since(1, 0).position;
    journal->settle(ids[0]);
    journal->settle(ids[1]);
    EXPECT_EQ(journal->first_waiting(1, 1), ids[2]);
    EXPECT_EQ(journal->owed_of(1, 1).oldest_waiting_at, began);
    const auto settled = journal->changed().version();
    load_all();
    EXPECT_NE(journal->changed().version(), settled);
    EXPECT_EQ(journal->offered_since(1, seen).entries.size(), 2u);
    EXPECT_THAT(drain(), ElementsAre("c", "d", "e", "f"));
    EXPECT_EQ(journal->owed_entries(), 0u);
    EXPECT_EQ(journal->first_waiting(1, 1), journal->next_id());
    EXPECT_GT(excess.of(Capacity::pending_window), 0U);
}

TEST_F(SpillTest, ALateReleaseKeepsItsPlace) {
    release_all({"a", "b"});
    const auto late = append("c");
    release_all({"d", "e"});
    journal->release(late);
    EXPECT_EQ(journal->spilled(1, 1).untagged.value().id, late);
    EXPECT_THAT(drain(), ElementsAre("a", "b", "c", "d", "e"));
}

TEST_F(SpillTest, TaggedEntriesHaveTheirOwnShareAndPinnedOnesNeedNone) {
    release_all({"a", "b", "c", "T1", "U2", "U3", "P1", "P2", "P3"});
    EXPECT_THAT(owed(), ElementsAre("a", "b", "T1", "U2", "P1", "P2", "P3"));
    EXPECT_EQ(journal->owed_of(1, 1).tagged(128), 2u);
    EXPECT_EQ(scan_all().size(), 9u);
    EXPECT_EQ(drain().size(), 9u);
}

TEST_F(SpillTest, ManyScopesShareOneRead) {
    constexpr std::uint32_t kScopes = 100;
    for (int round = 0; round < 2; ++round) {
        for (std::uint32_t scope = 0; scope < kScopes; ++scope) release_all({"a", "b"}, scope);
    }
    for (const auto& entry : journal->owed(1, SIZE_MAX)) journal->settle(entry.id);
    const auto before = disk->bytes_read();
    load_all();
    EXPECT_EQ(journal->resident_entries(), 2 * kScopes);
    EXPECT_LT(disk->bytes_read() - before, journal->bytes_on_disk());
}

TEST_F(SpillTest, ARecordLargerThanAChunkIsLoaded) {
    const Strings payloads{"a", "b", std::string(300 << 10, 'c'), "d"};
    release_all(payloads);
    EXPECT_TRUE(drain() == payloads);
}

TEST_F(SpillTest, AForgetDropsSpilledEntries) {
    release_all({"1", "2", "3"}, 2);
    release_all({"a", "b", "c", "T", "T", "T"});
    journal->forget_scope(1);
    EXPECT_EQ(journal->owed_entries(), 3u);
    EXPECT_EQ(journal->owed_of(1, 1).tagged(1), 0u);
    release_all({"x", "y", "z"});
    EXPECT_EQ(scan_all().size(), 6u);
    restart();
    EXPECT_THAT(drain(), ElementsAre("1", "2", "x", "y", "3", "z"));
}

TEST_F(SpillTest, NotesAboutSpilledEntriesSurviveARestart) {
    options.window = 100;
    restart();
    const auto ids = release_all({"T0", "U1", "T2", "U3", "T4", "U5", "T6", "U7", "T8"});
    for (int i = 0; i < 3; ++i) journal->settle(ids[i]);
    journal->seal(1, 1);
    journal->discard(ids[5]);
    journal->set_aside(ids[6], "no");
    journal->set_aside(ids[7], "no");
    journal->retry_set_aside(ids[7]);
    options.window = 1;
    restart();
    EXPECT_EQ(journal->set_aside_entry(ids[6]).value().reason, "no");
    EXPECT_TRUE(journal->released(ids[7]).value().is_retried);
    EXPECT_EQ(journal->first_waiting(1, 1), ids[3]);
    EXPECT_EQ(journal->owed_of(1, 1).tagged(1), 3u);
    EXPECT_EQ(journal->owed_of(1, 1).tagged(128), 2u);
    journal->discard(scan_all().at(1).first);
    restart();
    EXPECT_THAT(drain(), ElementsAre("U7", "U3", "T8"));
}

TEST_F(SpillTest, ADamagedHeaderPausesOnlyItsScope) {
    const auto ids = release_all({"a", "b", "c"});
    release_all({"1", "2", "3"}, 2);
    const auto offset = kSegmentHeaderBytes + 2 * record_bytes(1);
    damage(offset + 9);
    for (const auto& entry : journal->owed(1, SIZE_MAX)) journal->settle(entry.id);
    std::vector<std::uint32_t> scopes;
    const auto loaded = journal->load(1, &scopes);
    ASSERT_FALSE(loaded);
    EXPECT_EQ(loaded.error().code, Errc::corrupt);
    EXPECT_THAT(loaded.error().what, AllOf(HasSubstr(fmt::format("{}: damaged at offset {}", file_, offset)),
                                           HasSubstr("Restore the file")));
    EXPECT_THAT(scopes, ElementsAre(1));
    EXPECT_THAT(drain(), ElementsAre("3"));
    EXPECT_EQ(journal->first_waiting(1, 1), ids[2]);
    EXPECT_EQ(journal->load_retry_at(1), clock.now() + Seconds(10));
    damage(offset + 9);
    clock.advance(Seconds(10));
    EXPECT_THAT(drain(), ElementsAre("c"));
    EXPECT_EQ(journal->load_retry_at(1), SteadyTime::max());
}

TEST_F(SpillTest, ADamagedPayloadIsLoadedAndFailsInRead) {
    release_all({"T", "T", "T", "U"});
    damage(kSegmentHeaderBytes + 2 * record_bytes(1) + kRecordHeaderBytes);
    EXPECT_THAT(drain(), ElementsAre("T", "T", HasSubstr("payload checksum mismatch"), "U"));
    EXPECT_EQ(journal->owed_of(1, 1).by_tag, Owed().by_tag);
}

TEST_F(SpillTest, APayloadIsJoinedAndOnlyCountedStreamsAreInTheTotal) {
    options.counted_streams = 2;
    restart();
    std::optional<EntryId> id;
    on_shard([&] {
        journal->append(2, 1, {bytes_of("head "), bytes_of("rest")}, [&](Result<EntryId> got) { id = got.value(); });
    });
    shard.run([&] { return id.has_value(); });
    EXPECT_EQ(text_of(journal->read(*id).value()), "head rest");
    EXPECT_EQ(journal->owed_total().entries, 0u);
    EXPECT_EQ(journal->owed_total().oldest_appended_at, 0);
    EXPECT_EQ(journal->owed_entries(), 1u);
    EXPECT_THAT(scan_all(2), IsEmpty()) << "it is under way";
}

}  // namespace
}  // namespace penumbra::journal
