#include <fmt/format.h>

#include "journal/format.h"
#include "journal/tests/fixture.h"

namespace penumbra::journal {
namespace {

/// A backlog of 25 segments with four entries each, and a checkpoint of all of it.
class CheckpointTest : public JournalFixture {
  protected:
    void SetUp() override {
        options.window = 4;
        open();
        for (int i = 0; i < 100; ++i) payloads_.push_back(fmt::format("{:0180}", i));
        for (const auto& id : append_all(payloads_)) journal->release(id.value());
        restart();
        await_clean_up();
    }
    void await_clean_up() {
        flush();
        flush();
    }
    void settle_some(std::size_t count) {
        for (; count > 0; --count) {
            load_all();
            journal->settle(journal->owed(1, 1).at(0).id);
            payloads_.erase(payloads_.begin());
        }
    }
    bool has_checkpoint() const { return std::ranges::count(disk->names(kStream1), "checkpoint") == 1; }

    Strings payloads_;
    const std::string checkpoint_ = std::string(kStream1) + "/checkpoint";
};

TEST_F(CheckpointTest, ARestartAfterACrashReadsOnlyTheTail) {
    const auto rejected = journal->owed(1, 1).at(0).id;
    journal->set_aside(rejected, "no");
    payloads_.erase(payloads_.begin());
    payloads_.emplace_back("behind the checkpoint");
    append(payloads_.back());
    flush();
    crash(Loses::everything);
    open();
    EXPECT_LT(disk->bytes_read(), journal->bytes_on_disk() / 3);
    EXPECT_EQ(journal->set_aside_entry(rejected).value().reason, "no");
    EXPECT_EQ(drain(), payloads_);
}

TEST_F(CheckpointTest, ItKeepsWhatWasSettledRejectedAndRetried) {
    const auto first = journal->owed(1, 3);
    journal->settle(first[0].id);
    journal->set_aside(first[1].id, "no");
    journal->set_aside(first[2].id, "no");
    journal->retry_set_aside(first[2].id);
    restart();
    EXPECT_EQ(journal->owed_entries(), 99u);
    EXPECT_EQ(journal->set_aside_entry(first[1].id).value().reason, "no");
    EXPECT_TRUE(journal->released(first[2].id).value().is_retried);
}

TEST_F(CheckpointTest, ADamagedOneMeansAFullScan) {
    close();
    auto bytes = disk->contents(checkpoint_);
    bytes.at(bytes.size() / 2) ^= 1;
    disk->set_contents(checkpoint_, bytes);
    open();
    EXPECT_EQ(drain(), payloads_);
}

TEST_F(CheckpointTest, AMissingSegmentMeansAFullScan) {
    close();
    disk->erase(fmt::format("{}/{}", kStream1, segment_name(SegmentId(3))));
    open();
    payloads_.erase(payloads_.begin() + 8, payloads_.begin() + 12);
    EXPECT_EQ(journal->owed_entries(), payloads_.size());
    EXPECT_EQ(drain(), payloads_);
}

TEST_F(CheckpointTest, DeletionsWaitForTheNextOne) {
    options.checkpoint_interval = Millis(20);
    restart();
    await_clean_up();
    settle_some(8);
    await_clean_up();
    EXPECT_EQ(segments().front(), "1");
    clock.advance(Millis(20));
    await([&] { return segments().front() == "3"; });
    crash(Loses::nothing);
    open();
    EXPECT_LT(disk->bytes_read(), journal->bytes_on_disk() / 3);
    EXPECT_EQ(drain(), payloads_);
}

TEST_F(CheckpointTest, ItGoesIfItCannotBeWritten) {
    disk->plan([](std::size_t, const MemoryFileSystem::Call& call) {
        return call.name == "write" && call.path.ends_with("checkpoint.new") ? ENOSPC : 0;
    });
    settle_some(4);
    clock.advance(Seconds(5));
    await_clean_up();
    await([&] { return segments().front() == "2"; });
    EXPECT_FALSE(has_checkpoint());
}

TEST_F(CheckpointTest, ItGoesWithTheBacklog) {
    EXPECT_TRUE(has_checkpoint());
    drain();
    await([&] { return segments().size() == 1 && !has_checkpoint(); });
}

TEST_F(CheckpointTest, AJournalWithoutAWindowRemovesIt) {
    options.window = SIZE_MAX;
    restart();
    EXPECT_EQ(owed(), payloads_);
    await([&] { return !has_checkpoint(); });
}

}  // namespace
}  // namespace penumbra::journal
