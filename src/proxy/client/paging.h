#pragma once

#include <array>
#include <optional>

#include "base/bytes.h"
#include "routing/phase.h"

namespace penumbra::proxy {

/// A paging state belongs to the cluster that issued it, and the next page is asked there, also after a switch. A tag
/// in front names that cluster, unless it is the one of issuer_of_untagged(). Servers' own states never begin like a
/// tag: their first byte is a length or a format number.
inline constexpr std::array<Byte, 3> kPagingTag{0xF0, 'P', 'n'};
inline constexpr std::size_t kPagingTagSize = kPagingTag.size() + 1;

struct TaggedPagingState {
    routing::Side side;
    BytesView state;
};

inline std::array<Byte, kPagingTagSize> paging_tag(routing::Side side) {
    return {kPagingTag[0], kPagingTag[1], kPagingTag[2], static_cast<Byte>(side)};
}

/// The cluster that an application without Penumbra would use. Its states get no tag, so that they are valid in proxied
/// and in direct instances of one application.
constexpr routing::Side issuer_of_untagged(routing::Phase phase) {
    return phase == routing::Phase::target_only ? routing::Side::target : routing::Side::source;
}

/// In place of the side: the state belongs to a read over both clusters (MergeCursor).
inline constexpr Byte kMergedPaging = 2;

inline bool is_merged_paging_state(BytesView state) {
    return state.size() >= kPagingTagSize && equal(state.first(kPagingTag.size()), kPagingTag) &&
           state[kPagingTag.size()] == kMergedPaging;
}

/// Nothing for a state without a tag.
inline std::optional<TaggedPagingState> untag_paging_state(BytesView state) {
    if (state.size() < kPagingTagSize || !equal(state.first(kPagingTag.size()), kPagingTag) ||
        state[kPagingTag.size()] > 1)
        return std::nullopt;
    return TaggedPagingState{static_cast<routing::Side>(state[kPagingTag.size()]), state.subspan(kPagingTagSize)};
}

}  // namespace penumbra::proxy
