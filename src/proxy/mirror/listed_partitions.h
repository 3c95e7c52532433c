#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "proxy/request/client_request.h"

namespace penumbra::proxy {

/// The partitions that the parts of a write name with IN. Each gets its own journal entry, so that no resync has to
/// read the whole table. Two objects for one request have the same content. It must not outlive the request.
class ListedPartitions {
  public:
    /// Of one request. Its effect repeats a statement for each partition, so the bytes are bounded too.
    static constexpr std::size_t kMaxPartitions = kMostCombinations;
    static constexpr std::size_t kMaxBytes = 16 << 20;

    struct Partition {
        Bytes serialized;
        std::vector<BytesView> key;             ///< by column
        std::optional<routing::ScopeId> owner;  ///< nothing unless the key has the tenant
    };

    explicit ListedPartitions(std::span<const Piece> pieces);

    /// `position` counts the parts of all pieces. Empty if that part has no such list, or is past the limits.
    std::span<const Partition> of(std::size_t position) const {
        return position < by_part_.size() ? std::span(by_part_[position]) : std::span<const Partition>();
    }
    bool is_past_limits() const { return is_past_limits_; }

  private:
    std::vector<std::vector<Partition>> by_part_;
    bool is_past_limits_ = false;
};

}  // namespace penumbra::proxy
