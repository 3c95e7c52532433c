#pragma once

#include <array>
#include <deque>
#include <memory>

#include "proxy/stats/answer_times.h"
#include "runtime/shard.h"

namespace penumbra::proxy {

/// How long both clusters took to answer applications in the last 10 to 12 seconds: the sums of AnswerTimes, looked at
/// every two seconds. Built, used and destroyed on one shard.
class RecentAnswers {
  public:
    explicit RecentAnswers(std::shared_ptr<const AnswerTimes> times);
    ~RecentAnswers();
    RecentAnswers(const RecentAnswers&) = delete;

    metrics::HistogramSnapshot of(routing::Side side) const;

  private:
    using Both = std::array<metrics::HistogramSnapshot, 2>;  ///< by Side
    void look();

    std::shared_ptr<const AnswerTimes> times_;
    std::deque<Both> looks_;  ///< oldest first, never empty
    TimerId next_look_ = 0;
};

}  // namespace penumbra::proxy
