#include "routing/tenant_table.h"

#include <utility>

namespace penumbra::routing {

void TenantTable::put(BytesView tenant, Owner owner) {
    if (2 * ++taken_ > slots_.size()) {
        const auto before = std::exchange(slots_, std::vector<Slot>(slots_.empty() ? 16 : 2 * slots_.size()));
        for (const auto& slot : before) {
            if (slot.is_taken) insert(slot);
        }
    }
    auto slot = key_of(tenant);
    slot.owner = owner;
    slot.is_taken = true;
    if (slot.size != kUuidSize) {
        slot.low = spilled_.size();
        spilled_.insert(spilled_.end(), tenant.begin(), tenant.end());
    }
    insert(slot);
}

void TenantTable::insert(Slot slot) {
    auto at = home_of(slot);
    for (; slots_[at].is_taken; at = after(at)) {
        if (slots_[at].owner.migration < slot.owner.migration) std::swap(slots_[at], slot);
    }
    slots_[at] = slot;
}

}  // namespace penumbra::routing
