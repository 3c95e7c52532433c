#include "upgrade/state/fleet_record.h"

namespace penumbra::upgrade {

// Fleet protocol 1 had a list in the reserved field and a second flag for each scope. Its record ended with the scopes.
Result<Bytes> fleet_record(BytesView stored) {
    constexpr std::size_t kHeadBytes = 28, kMemberBytes = 4, kFormerLeaderBytes = 12, kScopeBytes = 14;
    constexpr std::size_t kFlagsAt = 5, kEmptyTailBytes = 21;
    constexpr Byte kSecondFlag = 2;
    Reader in(stored);
    const auto take_list = [&in](std::size_t entry_bytes) -> Result<BytesView> {
        TRY(const auto count, in.u32());
        return in.take(count * entry_bytes);
    };
    TRY(in.take(kHeadBytes));
    TRY(take_list(kMemberBytes));  // the members
    TRY(take_list(kMemberBytes));  // the removed ones
    auto record = copy_of(stored.first(stored.size() - in.left()));
    TRY(take_list(kFormerLeaderBytes));
    TRY(const auto scopes, take_list(kScopeBytes));

    Writer out(record);
    out.u32(0);
    out.u32(static_cast<std::uint32_t>(scopes.size() / kScopeBytes));
    out.raw(scopes);
    for (auto at = record.size() - scopes.size() + kFlagsAt; at < record.size(); at += kScopeBytes)
        record[at] &= static_cast<Byte>(~kSecondFlag);
    if (in.done()) record.resize(record.size() + kEmptyTailBytes);
    out.raw(in.rest());
    return record;
}

}  // namespace penumbra::upgrade
