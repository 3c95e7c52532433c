#include "control/monitors/journal_cover.h"

#include <algorithm>
#include <chrono>
#include <cmath>

namespace penumbra::control {

void JournalCover::see(std::uint64_t demand, SteadyTime now) {
    if (!samples_.empty() && now - samples_.back().at < kSampleInterval) return;
    while (samples_.size() > 1 && now - samples_[1].at >= kWindow) samples_.pop_front();
    if (!samples_.empty() && samples_.front().demand == demand) samples_.clear();
    samples_.push_back({demand, now});
}

std::optional<double> JournalCover::bytes_per_second() const {
    if (samples_.empty()) return std::nullopt;
    const auto window = samples_.back().at - samples_.front().at;
    if (window < kShortestWindow) return std::nullopt;
    const auto bytes = samples_.back().demand - samples_.front().demand;
    return static_cast<double>(bytes) / std::chrono::duration<double>(window).count();
}

std::optional<double> JournalCover::seconds(std::uint64_t quota, std::uint64_t on_disk,
                                            const storage::DiskRoom::Look& disk) const {
    const auto rate = bytes_per_second();
    if (!rate) return std::nullopt;
    std::uint64_t room = disk.low ? 0 : disk.free;
    if (quota > 0) room = std::min(room, quota - std::min(quota, on_disk));
    return std::floor(static_cast<double>(room) / *rate);
}

}  // namespace penumbra::control
