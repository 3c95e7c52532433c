#include "sync/rows/expiry_search.h"

#include <random>

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

constexpr std::int64_t kPresent = 1'800'000'000;
constexpr std::int64_t kNoEnd = INT64_MAX;

/// Answers as a server would whose subjects end at these times. Returns the number of questions.
std::size_t answer_all(ExpirySearch& search, const std::vector<std::int64_t>& ends) {
    std::size_t count = 0;
    for (auto questions = search.questions(kPresent); !questions.empty(); questions = search.questions(kPresent)) {
        count += questions.size();
        for (const auto& [at, subjects] : questions) {
            for (const auto subject : subjects) search.answer(subject, at, at < ends[subject]);
        }
    }
    return count;
}

TEST(ExpirySearch, FindsEachEndToTheSecond) {
    std::mt19937_64 random(1);
    std::vector<std::int64_t> ends{kPresent + 1, kPresent + 2, ExpirySearch::kLastSecond};
    for (int i = 0; i < 500; ++i)
        ends.push_back(kPresent + 1 + static_cast<std::int64_t>(random() % (std::uint64_t{2} << (i % 28))));
    ExpirySearch search(std::vector<std::int64_t>(ends.size(), 0));
    answer_all(search, ends);
    for (std::size_t i = 0; i < ends.size(); ++i) EXPECT_EQ(search.ending(i), (Ending{Ending::Fate::ends, ends[i]}));
}

TEST(ExpirySearch, PermanentSubjectsTakeOneQuestion) {
    ExpirySearch search(std::vector<std::int64_t>(500, 0));
    EXPECT_EQ(answer_all(search, std::vector(500, kNoEnd)), 1U);
    EXPECT_EQ(search.ending(499).fate, Ending::Fate::stays);
}

TEST(ExpirySearch, SubjectsWithOneEndShareTheirQuestions) {
    ExpirySearch search(std::vector<std::int64_t>(500, 0));
    EXPECT_LE(answer_all(search, std::vector(500, kPresent + 86'400)), 25U);
    EXPECT_EQ(search.ending(7), (Ending{Ending::Fate::ends, kPresent + 86'400}));
}

TEST(ExpirySearch, APageOfATimeSeriesTakesOneQuestion) {
    std::vector<std::int64_t> ends(500);
    for (std::size_t i = 0; i < ends.size(); ++i) ends[i] = kPresent + 100 + (60 * static_cast<std::int64_t>(i));
    ExpirySearch search(ends);
    EXPECT_EQ(answer_all(search, ends), 1U);
    EXPECT_EQ(search.ending(0).fate, Ending::Fate::with_cells);
}

TEST(ExpirySearch, FindsAMarkerThatOutlivesItsCells) {
    std::vector<std::int64_t> cells(500, kPresent + 86'400);
    auto ends = cells;
    cells[0] = cells[1] = kPresent + 60;
    ends[0] = kNoEnd;
    ends[1] = kPresent + 600;
    ExpirySearch search(cells);
    answer_all(search, ends);
    EXPECT_EQ(search.ending(0).fate, Ending::Fate::stays);
    EXPECT_EQ(search.ending(1), (Ending{Ending::Fate::ends, kPresent + 600}));
    EXPECT_EQ(search.ending(2).fate, Ending::Fate::with_cells);
}

TEST(ExpirySearch, WhatTheReplicaLacksGetsNoEnd) {
    ExpirySearch search(std::vector<std::int64_t>{0});
    answer_all(search, {0});
    EXPECT_EQ(search.ending(0).fate, Ending::Fate::absent);
}

TEST(ExpirySearch, WhatWasGoneOnlyForAMomentGetsNoEnd) {
    ExpirySearch search(std::vector<std::int64_t>{0});
    search.answer(0, ExpirySearch::kLastSecond, false);
    EXPECT_EQ(search.ending(0).fate, Ending::Fate::undated);
    answer_all(search, {kNoEnd});
    EXPECT_FALSE(search.ending(0).is_known());
}

TEST(ExpirySearch, ReplicasMustAgree) {
    using enum Ending::Fate;
    const Ending soon{ends, kPresent + 5};
    EXPECT_EQ(agreed_ending(soon, {absent}), soon);
    EXPECT_EQ(agreed_ending(soon, {ends, soon.at + 1}), soon);
    EXPECT_EQ(agreed_ending(soon, {ends, soon.at + 60}).fate, undated);
    EXPECT_EQ(agreed_ending({stays}, {with_cells}).fate, undated);
    EXPECT_EQ(agreed_ending({stays}, {unknown}).fate, unknown);
}

}  // namespace
}  // namespace penumbra::sync
