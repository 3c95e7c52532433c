#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <optional>

#include "cql/types/token.h"
#include "proxy/shard/timestamps.h"
#include "routing/phase.h"

namespace penumbra::proxy {

/// The latest timestamp that this proxy has given to a plain write of each partition, on each primary. Partitions share
/// slots. One slot stands for all writes whose partition is not known. Any shard.
class LatestTimestamps {
  public:
    /// Gives 0 for a timestamp that is more than Timestamps::kMostAhead after `now`.
    std::int64_t of(routing::Side primary, std::optional<cql::Token> token, std::int64_t now) const {
        const auto read = [now](const std::atomic<std::int64_t>& slot) {
            const auto latest = slot.load(std::memory_order_relaxed);
            return latest - now > Timestamps::kMostAhead ? 0 : latest;
        };
        return std::max(read(slots_[index(primary, token)]), read(slots_[index(primary, std::nullopt)]));
    }
    void raise(routing::Side primary, std::optional<cql::Token> token, std::int64_t timestamp) {
        auto& slot = slots_[index(primary, token)];
        auto before = slot.load(std::memory_order_relaxed);
        while (before < timestamp || before - timestamp > Timestamps::kMostAhead) {
            if (slot.compare_exchange_weak(before, timestamp, std::memory_order_relaxed)) break;
        }
    }

    /// Whether a client without timestamps has sent a conditional write. Each node's clock matters from then on.
    bool has_mixed_writes() const { return has_mixed_writes_.load(std::memory_order_relaxed); }
    void note_mixed_writes() {
        if (!has_mixed_writes()) has_mixed_writes_.store(true, std::memory_order_relaxed);
    }

  private:
    static constexpr std::size_t kSlots = 16384;
    static std::size_t index(routing::Side primary, std::optional<cql::Token> token) {
        const auto slot = token ? static_cast<std::size_t>(token->value()) % kSlots : kSlots;
        return (static_cast<std::size_t>(primary) * (kSlots + 1)) + slot;
    }

    std::array<std::atomic<std::int64_t>, 2 * (kSlots + 1)> slots_{};
    std::atomic<bool> has_mixed_writes_{false};
};

}  // namespace penumbra::proxy
