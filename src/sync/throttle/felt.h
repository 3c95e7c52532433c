#pragma once

#include <array>
#include <cstdint>
#include <functional>

#include "metrics/cells.h"
#include "routing/phase.h"

namespace penumbra::sync {

/// How long a cluster has taken to answer applications, since the start. Any thread.
using AnswerTimes = std::function<metrics::HistogramSnapshot(routing::Side)>;

/// What applications felt of both clusters between two looks. One shard.
class Felt {
  public:
    struct OfCluster {
        std::uint64_t requests = 0;
        Nanos p99{0};
        /// A percentile of fewer requests is an accident of one of them.
        bool is_above(Nanos allowed) const { return requests >= 50 && p99 > allowed; }
    };
    using Both = std::array<OfCluster, 2>;  ///< by Side

    explicit Felt(AnswerTimes answers) : answers_(std::move(answers)) {}

    /// Since the last call.
    Both look() {
        Both both;
        if (!answers_) return both;
        for (const auto side : {routing::Side::source, routing::Side::target}) {
            const auto at = static_cast<std::size_t>(side);
            const auto now = answers_(side);
            const auto since = now.since(last_[at]);
            both[at] = {since.count, since.quantile(0.99)};
            last_[at] = now;
        }
        return both;
    }

  private:
    AnswerTimes answers_;
    std::array<metrics::HistogramSnapshot, 2> last_;
};

}  // namespace penumbra::sync
