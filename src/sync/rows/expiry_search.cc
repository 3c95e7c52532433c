#include "sync/rows/expiry_search.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>

namespace penumbra::sync {

namespace {

/// The times at which rows are asked about after their cells, in ascending order.
///
/// A few rows get one each. Otherwise each group of near ends gets one, since a question costs a read of the page.
std::vector<std::int64_t> times_after_cells(std::span<const std::int64_t> cell_ends) {
    constexpr std::size_t kFewRows = 32;
    constexpr std::int64_t kMostGroups = 8;
    std::vector<std::int64_t> ends(cell_ends.begin(), cell_ends.end());
    std::erase(ends, 0);
    if (ends.empty()) return ends;
    std::ranges::sort(ends);
    const auto spread = ends.size() <= kFewRows ? 0 : ends.back() - ends.front();
    const auto gap = std::max(ExpirySearch::kMargin, spread / kMostGroups);
    std::vector<std::int64_t> times;
    for (std::size_t i = 0; i < ends.size(); ++i) {
        if (i + 1 == ends.size() || ends[i + 1] - ends[i] > gap) times.push_back(ends[i] + ExpirySearch::kMargin);
    }
    return times;
}

/// Most TTLs are far shorter than the longest, so the first questions find their magnitude.
std::int64_t time_between(std::int64_t alive_at, std::int64_t gone_at, std::int64_t now) {
    constexpr std::int64_t kShortest = 8;
    const auto least = std::max(alive_at - now, kShortest), most = gone_at - now;
    if (most <= 4 * least) return alive_at + ((gone_at - alive_at) / 2);
    return now + std::llround(std::sqrt(static_cast<double>(least) * static_cast<double>(most)));
}

}  // namespace

Ending agreed_ending(Ending one, Ending other) {
    using enum Ending::Fate;
    if (one.fate == absent) return other;
    if (other.fate == absent) return one;
    if (one.fate == other.fate && std::abs(one.at - other.at) <= 1) return one;
    const auto outlives_or_ends = [](Ending ending) { return ending.fate != unknown && ending.fate != with_cells; };
    const bool has_failed = one.fate == unknown || other.fate == unknown;
    return {!has_failed && (outlives_or_ends(one) || outlives_or_ends(other)) ? undated : unknown};
}

ExpirySearch::ExpirySearch(std::span<const std::int64_t> cell_ends) : subjects_(cell_ends.size()) {
    const auto times = times_after_cells(cell_ends);
    for (std::size_t i = 0; i < cell_ends.size(); ++i) {
        if (cell_ends[i] == 0) continue;
        subjects_[i].step = Step::after_cells;
        subjects_[i].gone_at = std::min(*std::ranges::lower_bound(times, cell_ends[i] + kMargin), kLastSecond);
        // No read can follow such cells.
        if (cell_ends[i] + kMargin >= kLastSecond)
            subjects_[i] = {.step = Step::done, .fate = Ending::Fate::with_cells};
    }
}

bool ExpirySearch::needs_time() const {
    return std::ranges::any_of(
        subjects_, [](const Subject& one) { return one.step == Step::present || one.step == Step::halving; });
}

ExpirySearch::Questions ExpirySearch::questions(std::int64_t now) const {
    Questions questions;
    std::vector<std::size_t> found;
    for (std::size_t i = 0; i < subjects_.size(); ++i) {
        const auto& one = subjects_[i];
        switch (one.step) {
            case Step::after_cells:
            case Step::last_second:
                questions[one.gone_at].push_back(i);
                break;
            case Step::present:
                questions[now].push_back(i);
                break;
            case Step::halving:
                questions[time_between(one.alive_at, one.gone_at, now)].push_back(i);
                break;
            case Step::last_second_again:
                found.push_back(i);
                break;
            case Step::done:
                break;
        }
    }
    if (questions.empty() && !found.empty()) questions[kLastSecond] = std::move(found);
    return questions;
}

void ExpirySearch::answer(std::size_t subject, std::int64_t at, bool is_alive) {
    using enum Ending::Fate;
    auto& one = subjects_[subject];
    const auto end = [&one](Ending::Fate fate) {
        one.step = Step::done;
        one.fate = fate;
    };
    switch (one.step) {
        case Step::after_cells:
            if (!is_alive) return end(with_cells);
            one = {.step = Step::last_second, .alive_at = at, .fate = undated};
            return;
        case Step::last_second:
            if (is_alive) return end(stays);
            one.step = one.alive_at == 0 ? Step::present : Step::halving;
            one.fate = undated;
            break;
        case Step::present:
            if (!is_alive) return end(absent);
            one.step = Step::halving;
            one.alive_at = at;
            break;
        case Step::halving:
            (is_alive ? one.alive_at : one.gone_at) = at;
            break;
        case Step::last_second_again:
            return end(is_alive ? unknown : ends);
        case Step::done:
            return;
    }
    if (one.step == Step::halving && one.gone_at - one.alive_at <= 1) one.step = Step::last_second_again;
}

Ending ExpirySearch::ending(std::size_t subject) const {
    const auto& one = subjects_[subject];
    return {one.fate, one.fate == Ending::Fate::ends ? one.gone_at : 0};
}

}  // namespace penumbra::sync
