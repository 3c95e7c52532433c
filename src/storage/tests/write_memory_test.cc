#include "storage/write_memory.h"

#include <array>
#include <filesystem>
#include <set>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include "storage/tests/temp_directory.h"

namespace penumbra::storage {
namespace {

using WriteState = RecordedWrite::State;

RecordedWrite write_of(std::int64_t token, Moment at, WriteState state = WriteState::ended) {
    return {.scope = 7, .table = 9, .token = token, .at = at, .state = state};
}

std::set<std::int64_t> tokens_in(const WriteRing::Contents& contents) {
    std::set<std::int64_t> tokens;
    for (const auto& write : contents.writes) tokens.insert(write.token);
    return tokens;
}

TEST(WriteRing, ReplacesTheOldestWriteThatIsNotOpenAndSaysSo) {
    const auto memory = WriteMemory::create_private(std::array{4U}).value();
    auto& ring = memory->rings()[0];
    ring.add(write_of(1, 1, WriteState::open));
    ring.add(write_of(2, 2, WriteState::pending));
    for (const Moment at : {3U, 4U}) ring.add(write_of(at, at));
    EXPECT_EQ(memory->read(0).forgotten_until, 0U);
    for (const Moment at : {5U, 6U}) ring.add(write_of(at, at));
    const auto contents = memory->read(5);
    EXPECT_EQ(tokens_in(contents), (std::set<std::int64_t>{1, 5, 6}));
    EXPECT_EQ(contents.forgotten_until, 3U);
    EXPECT_EQ(contents.pending_forgotten_until, 2U);
}

TEST(WriteRing, AnOpenWriteWithoutRoomIsMissingUntilItEnds) {
    const auto memory = WriteMemory::create_private(std::array{2U}).value();
    auto& ring = memory->rings()[0];
    ring.add(write_of(1, 1, WriteState::open));
    const auto place = ring.add(write_of(2, 1, WriteState::open));
    EXPECT_EQ(memory->read(0).pending_forgotten_until, RecordedWrite::kLastMoment);
    ring.end(place, 8, 1, WriteState::ended);
    EXPECT_EQ(memory->read(0).pending_forgotten_until, 0U);
    EXPECT_EQ(memory->read(0).forgotten_until, 8U);
}

TEST(WriteRing, UsesItsNewRoomFirstAndGrowsOnlyToItsLimit) {
    const auto memory = WriteMemory::create_private(std::array{40'000U}).value();
    auto& ring = memory->rings()[0];
    const std::uint32_t first = ring.head().capacity;
    for (std::uint32_t i = 0; i < first + 10; ++i) ring.add(write_of(i, i < 10 ? 1 : 2));
    ASSERT_TRUE(memory->grow(0, 1'000'000));
    for (auto i = first; i < 40'000; ++i) ring.add(write_of(i, 3));
    EXPECT_EQ(memory->read(0).writes.size(), 40'000U);
    EXPECT_EQ(memory->read(0).forgotten_until, 1U);
}

class WriteMemoryDeathTest : public ::testing::Test {
  protected:
    static constexpr RecordedWrite kLargest{
        RecordedWrite::kScopes - 1, RecordedWrite::kTables - 1, -5, RecordedWrite::kLastMoment, 2, WriteState::open};

    [[noreturn]] void write_and_crash() const {
        const auto directory = StateDirectory::open(path_).value();
        const auto memory = WriteMemory::create_shared(*directory, std::array{5U, 100'000U}).value();
        memory->rings()[0].add(write_of(1, 1));
        memory->rings()[1].add(kLargest);
        ::_exit(0);
    }

    /// Starts and stops a process in that directory.
    static std::optional<std::vector<RecordedWrite>> restart(const std::filesystem::path& path) {
        const auto directory = StateDirectory::open(path).value();
        const auto left = WriteMemory::of_previous(*directory);
        EXPECT_TRUE(WriteMemory::create_shared(*directory, std::array{4U}));
        return left ? std::optional(left->read(0).writes) : std::nullopt;
    }

    testing::TempDirectory parent_;
    std::filesystem::path path_ = parent_.path() / "state";
};

TEST_F(WriteMemoryDeathTest, TheNextProcessSeesTheWritesOfEveryRing) {
    EXPECT_EXIT(write_and_crash(), ::testing::ExitedWithCode(0), "");
    EXPECT_EQ(restart(path_), (std::vector{write_of(1, 1), kLargest}));
    EXPECT_FALSE(restart(path_)) << "an orderly stop leaves no memory";
}

TEST_F(WriteMemoryDeathTest, ACopyOfTheDirectoryHasNoMemory) {
    EXPECT_EXIT(write_and_crash(), ::testing::ExitedWithCode(0), "");
    std::filesystem::copy(path_, parent_.path() / "copy");
    EXPECT_FALSE(restart(parent_.path() / "copy"));
    EXPECT_TRUE(restart(path_));
}

TEST_F(WriteMemoryDeathTest, DeferredRunsHandTheMemoryOnButNotToACopy) {
    EXPECT_EXIT(write_and_crash(), ::testing::ExitedWithCode(0), "");
    for (int start = 0; start < 2; ++start) EXPECT_TRUE(StateDirectory::open(path_).value()->defer_run());
    std::filesystem::copy(path_, parent_.path() / "copy");
    EXPECT_FALSE(restart(parent_.path() / "copy"));
    EXPECT_EQ(restart(path_), (std::vector{write_of(1, 1), kLargest}));
}

}  // namespace
}  // namespace penumbra::storage
