#include "sync/rows/token_range.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::sync {

std::vector<TokenRange> cut(const TokenRange& range, std::size_t pieces) {
    // Distances are unsigned: the ring is wider than a signed token.
    std::vector<TokenRange> out;
    const auto start = static_cast<std::uint64_t>(range.start.value());
    const auto width = static_cast<std::uint64_t>(range.end.value()) - start;
    const auto count = std::clamp<std::uint64_t>(pieces, 1, width);
    auto previous = range.start;
    for (std::uint64_t i = 1; i <= count; ++i) {
        const auto at = i == count ? width : width / count * i;
        const cql::Token end(static_cast<std::int64_t>(start + at));
        out.push_back({previous, end});
        previous = end;
    }
    return out;
}

std::string to_string(const TokenRange& range) {
    return fmt::format("({},{}]", range.start.value(), range.end.value());
}

std::vector<TokenRange> within(const TokenRange& range, const std::vector<TokenRange>& ranges) {
    std::vector<TokenRange> parts;
    for (const auto& one : ranges) {
        const TokenRange part{std::max(range.start, one.start), std::min(range.end, one.end)};
        if (part.start < part.end) parts.push_back(part);
    }
    return parts;
}

}  // namespace penumbra::sync
