#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace penumbra::routing {

/// The migrations of each tenant, by the bytes of the tenant column. Every request looks one up, and rarely the same
/// one twice in a row, so the table is flat: a uuid costs one cache line, and a copy is two memcpys.
class TenantTable {
  public:
    /// Positions in the ScopeMap.
    struct Owner {
        std::uint32_t migration = 0;
        std::uint32_t selector = 0;
    };

    /// A tenant can have several owners, which cover different tables.
    void put(BytesView tenant, Owner owner);

    /// The newest owner of the tenant that `accepts`, or null.
    template <std::predicate<Owner> Accepts>
    const Owner* find(BytesView tenant, Accepts accepts) const {
        if (slots_.empty()) return nullptr;
        const auto key = key_of(tenant);
        for (auto at = home_of(key); slots_[at].is_taken; at = after(at)) {
            if (has_key(slots_[at], key, tenant) && accepts(slots_[at].owner)) return &slots_[at].owner;
        }
        return nullptr;
    }

  private:
    static constexpr std::size_t kUuidSize = 16;

    /// A tenant of 16 bytes is stored in place. Any other has its hash in `high` and its offset in `spilled_` in `low`.
    struct alignas(32) Slot {
        std::uint64_t high = 0;
        std::uint64_t low = 0;
        Owner owner = {};
        std::uint32_t size = 0;
        bool is_taken = false;
    };

    static Slot key_of(BytesView tenant) {
        const auto size = static_cast<std::uint32_t>(tenant.size());
        if (size != kUuidSize) return {.high = std::hash<std::string_view>{}(text_of(tenant)), .size = size};
        return {.high = load_be<std::uint64_t>(tenant.data()),
                .low = load_be<std::uint64_t>(tenant.data() + 8),
                .size = size};
    }
    bool has_key(const Slot& slot, const Slot& key, BytesView tenant) const {
        if (slot.high != key.high || slot.size != key.size) return false;
        return key.size == kUuidSize ? slot.low == key.low
                                     : std::ranges::equal(BytesView(spilled_).subspan(slot.low, slot.size), tenant);
    }
    /// The operator chooses the keys, so a client cannot make them collide.
    std::size_t home_of(const Slot& key) const {
        constexpr std::uint64_t kMultiplier = 0x9fb21c651e98df25ULL;
        auto mixed = (key.high ^ key.high >> 29) * kMultiplier ^ (key.size == kUuidSize ? key.low : 0);
        mixed = (mixed ^ mixed >> 32) * kMultiplier;
        return static_cast<std::size_t>(mixed >> 32) & (slots_.size() - 1);
    }
    std::size_t after(std::size_t at) const { return (at + 1) & (slots_.size() - 1); }
    void insert(Slot slot);

    std::vector<Slot> slots_;  ///< a power of two, at most half taken; along a probe, newer migrations come first
    std::size_t taken_ = 0;
    Bytes spilled_;
};

}  // namespace penumbra::routing
