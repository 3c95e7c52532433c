#include "sim/os/kernel/file_locks.h"

#include <utility>

namespace penumbra::sim::kernel {

namespace {

bool overlap(const RangeLocks::Lock& a, const RangeLocks::Lock& b) {
    return a.begin < b.end && b.begin < a.end;
}

}  // namespace

const RangeLocks::Lock* RangeLocks::find_conflict(const Lock& wanted) const {
    for (const auto& held : locks_) {
        if (held.owner != wanted.owner && overlap(held, wanted) && (held.is_exclusive || wanted.is_exclusive))
            return &held;
    }
    return nullptr;
}

bool RangeLocks::try_lock(const Lock& wanted) {
    if (find_conflict(wanted)) return false;
    unlock(wanted);
    locks_.push_back(wanted);
    return true;
}

void RangeLocks::unlock(const Lock& range) {
    for (const auto& held : std::exchange(locks_, {})) {
        if (held.owner != range.owner || !overlap(held, range)) {
            locks_.push_back(held);
            continue;
        }
        if (held.begin < range.begin) locks_.push_back({held.owner, held.begin, range.begin, held.is_exclusive});
        if (range.end < held.end) locks_.push_back({held.owner, range.end, held.end, held.is_exclusive});
    }
}

}  // namespace penumbra::sim::kernel
