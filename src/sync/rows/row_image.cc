#include "sync/rows/row_image.h"

#include <algorithm>

namespace penumbra::sync {

std::optional<std::int64_t> RowImage::newest() const {
    std::optional<std::int64_t> newest;
    const auto see = [&](std::int64_t time) {
        if (!newest || time > *newest) newest = time;
    };
    for (const auto& cell : cells) {
        if (cell.written) see(*cell.written);
    }
    for (const auto& whole : wholes) {
        for (const auto& times : whole.times) see(times.written);
    }
    return newest;
}

std::int64_t RowImage::last_expiry() const {
    std::int64_t last = 0;
    bool stays = false;
    const auto see = [&](std::int64_t expires) {
        stays |= expires == 0;
        last = std::max(last, expires);
    };
    for (const auto& cell : cells) see(cell.expires);
    for (const auto& whole : wholes) {
        stays |= whole.times.empty() && whole.expiries.empty();
        for (const auto& times : whole.times) see(times.expires);
        std::ranges::for_each(whole.expiries, see);
    }
    return stays ? 0 : last;
}

bool RowImage::is_outlived_by(std::int64_t expires) const {
    // Servers count whole seconds, and a cell's expiry is computed from what is left of its TTL.
    constexpr std::int64_t kRounding = 2;
    if (cells.empty() && wholes.empty()) return true;
    const auto last = last_expiry();
    return last != 0 && (expires == 0 || expires > last + kRounding);
}

}  // namespace penumbra::sync
