#include <fmt/format.h>

#include "journal/format.h"
#include "journal/tests/fixture.h"

namespace penumbra::journal {
namespace {

/// The parameter is the window.
class MoverTest : public JournalFixture, public ::testing::WithParamInterface<std::size_t> {
  protected:
    void SetUp() override {
        options.window = GetParam();
        options.segment_bytes = 4096;
        options.quota_bytes = 64 << 10;
        options.checkpoint_interval = Millis(0);
        open();
    }
    /// One rejected entry per segment, for more segments than the quota holds.
    void reject_many() {
        for (int i = 0; i < 40; ++i) {
            rejected_.push_back(append(fmt::format("rejected {}", i)));
            journal->set_aside(rejected_.back(), fmt::format("reason {}", i));
            journal->discard(append(std::string(3800, 'x')));
            flush();
        }
    }

    std::vector<EntryId> rejected_;
};

TEST_P(MoverTest, RejectedEntriesDoNotFillTheQuota) {
    const auto began = clock.wall_micros();
    reject_many();
    await([&] { return journal->bytes_on_disk() < 6 * options.segment_bytes; });
    clock.advance(Seconds(1));
    for (int round = 0; round < 2; ++round) {
        EXPECT_EQ(journal->owed_entries(), rejected_.size());
        for (std::size_t i = 0; i < rejected_.size(); ++i) {
            const auto found = journal->set_aside_entry(rejected_[i]).value();
            EXPECT_EQ(found.reason, fmt::format("reason {}", i));
            EXPECT_EQ(found.set_aside_at, began);
            EXPECT_EQ(found.entry.appended_at, began);
            EXPECT_EQ(text_of(journal->read(rejected_[i]).value()), fmt::format("rejected {}", i));
        }
        crash(Loses::everything);
        open();
    }
}

TEST_P(MoverTest, AMovedEntryIsRetriedAndDropped) {
    reject_many();
    restart();
    EXPECT_TRUE(journal->retry_set_aside(rejected_[0]));
    EXPECT_TRUE(journal->drop_set_aside(rejected_[1]));
    restart();
    EXPECT_EQ(journal->owed_total().set_aside, 38u);
    EXPECT_EQ(text_of(scan_all().at(0).second), "rejected 0");
    EXPECT_EQ(drain(), Strings{"rejected 0"});
    restart();
    EXPECT_EQ(journal->owed_entries(), 38u) << "the end of a moved entry is stored";
    journal->retry_set_aside(1);
    EXPECT_EQ(drain().size(), 38u);
    await([&] { return segments().size() == 1; });
}

TEST_P(MoverTest, AnUnreadableEntryKeepsItsSegment) {
    const auto id = append("damaged");
    const auto file = fmt::format("{}/{}", kStream1, segment_name(SegmentId(1)));
    auto bytes = disk->contents(file);
    bytes.at(kSegmentHeaderBytes + kRecordHeaderBytes) ^= 1;
    disk->set_contents(file, bytes);
    journal->set_aside(id, "no");
    flush();
    journal->settle(append(std::string(4000, 'x')));  // closes the first segment
    flush();  // A note of this scope beside the next one's entries would keep their segments too.
    for (int i = 0; i < 8; ++i) {
        journal->set_aside(append("other", 2), "no");
        journal->settle(append(std::string(3800, 'x'), 2));
    }
    await([&] { return segments().size() <= 4; });
    EXPECT_EQ(segments().front(), "1");
    EXPECT_EQ(journal->read(id).error().code, Errc::corrupt);
}

INSTANTIATE_TEST_SUITE_P(Windows, MoverTest, ::testing::Values(SIZE_MAX, std::size_t{2}));

}  // namespace
}  // namespace penumbra::journal
