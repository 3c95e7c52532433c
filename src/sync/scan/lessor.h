#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <vector>

#include "sync/scan/split.h"

namespace penumbra::sync {

/// Lets other processes run the splits of one copy or verify. Lives on the scanner's shard.
class Lessor {
  public:
    struct Request {
        const Work* work = nullptr;  ///< of the scan
        Reads reads = Reads::primary;
        const Split* split = nullptr;
        SplitProgress* progress = nullptr;
        std::shared_ptr<ReadBudget> budget;  ///< of this split, beside those of the work
        std::size_t writes_in_flight = 0;
        std::int32_t page_rows = 0;
    };
    struct Result {
        enum class State : std::uint8_t {
            done,
            too_many_left,  ///< the caller must run the whole split
            failed,         ///< the same, because of the member or a cluster
        };
        State state = State::failed;
        Report report = {};
        /// Partitions with lists or with rows that may differ. The caller must run its own handler on them.
        std::vector<PartitionKey> left = {};
        std::int32_t page_rows = 0;
    };

    virtual ~Lessor() = default;
    /// The processes that take a split now.
    virtual std::size_t members() const = 0;
    /// Requires a member. Ends soon after the work is stopped.
    virtual Task<Result> run(Request request) = 0;
};

}  // namespace penumbra::sync
