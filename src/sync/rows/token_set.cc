#include "sync/rows/token_set.h"

#include <algorithm>
#include <cstdint>
#include <functional>

namespace penumbra::sync {

namespace {

constexpr double kRingWidth = 0x1p64;

/// Unsigned, since the ring is wider than a signed token.
std::uint64_t width_of(const TokenRange& range) {
    return static_cast<std::uint64_t>(range.end.value()) - static_cast<std::uint64_t>(range.start.value());
}

}  // namespace

double ring_share(const TokenRange& range) {
    return static_cast<double>(width_of(range)) / kRingWidth;
}

TokenRange prefix_of(const TokenRange& range, double share) {
    if (share >= ring_share(range)) return range;
    const auto width = std::clamp<std::uint64_t>(static_cast<std::uint64_t>(share * kRingWidth), 1, width_of(range));
    const auto end = static_cast<std::uint64_t>(range.start.value()) + width;
    return {range.start, cql::Token(static_cast<std::int64_t>(end))};
}

void TokenSet::add(const TokenRange& range) {
    if (range.start >= range.end) return;
    const auto first = std::ranges::lower_bound(ranges_, range.start, {}, &TokenRange::end);
    const auto last = std::ranges::upper_bound(ranges_, range.end, {}, &TokenRange::start);
    auto merged = range;
    if (first != last) merged = {std::min(range.start, first->start), std::max(range.end, std::prev(last)->end)};
    ranges_.insert(ranges_.erase(first, last), merged);
}

std::vector<TokenRange> TokenSet::remove(const TokenRange& range) {
    auto removed = within(range, ranges_);
    if (removed.empty()) return removed;
    const auto first = std::ranges::upper_bound(ranges_, range.start, {}, &TokenRange::end);
    const auto last = first + std::ssize(removed);
    const TokenRange before{first->start, range.start};
    const TokenRange after{range.end, std::prev(last)->end};
    ranges_.erase(first, last);
    add(before);
    add(after);
    return removed;
}

void TokenSet::keep_widest(std::size_t count) {
    if (ranges_.size() <= count) return;
    std::ranges::stable_sort(ranges_, std::greater(), width_of);
    ranges_.resize(count);
    std::ranges::sort(ranges_);
}

bool TokenSet::contains(cql::Token token) const {
    const auto found = std::ranges::lower_bound(ranges_, token, {}, &TokenRange::end);
    return found != ranges_.end() && found->contains(token);
}

double TokenSet::share() const {
    double sum = 0;
    for (const auto& range : ranges_) sum += ring_share(range);
    return sum;
}

}  // namespace penumbra::sync
