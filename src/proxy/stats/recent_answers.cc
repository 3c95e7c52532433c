#include "proxy/stats/recent_answers.h"

#include <utility>

namespace penumbra::proxy {

namespace {
constexpr Nanos kBetweenLooks = Seconds(2);
constexpr std::size_t kLooks = 6;
}  // namespace

RecentAnswers::RecentAnswers(std::shared_ptr<const AnswerTimes> times) : times_(std::move(times)) {
    look();
}

RecentAnswers::~RecentAnswers() {
    Shard::here().cancel(next_look_);
}

void RecentAnswers::look() {
    looks_.push_back({times_->sum(routing::Side::source), times_->sum(routing::Side::target)});
    if (looks_.size() > kLooks) looks_.pop_front();
    next_look_ = Shard::here().call_in(kBetweenLooks, [this] { look(); });
}

metrics::HistogramSnapshot RecentAnswers::of(routing::Side side) const {
    return times_->sum(side).since(looks_.front()[static_cast<std::size_t>(side)]);
}

}  // namespace penumbra::proxy
