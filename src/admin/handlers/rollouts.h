#pragma once

#include <boost/json/fwd.hpp>

#include "control/rollout/rollouts.h"
#include "http/message.h"

namespace penumbra::admin {

/// In /v1/events and /v1/overview.
inline constexpr std::size_t kEndedRolloutsShown = 5;

http::Response list_rollouts(const control::Rollouts& rollouts);
Result<http::Response> show_rollout(const control::Rollouts& rollouts, const http::Request& request);
Task<Result<http::Response>> create_rollout(control::Rollouts* rollouts, http::Request request);
Task<Result<http::Response>> order_rollout(control::Rollouts* rollouts, control::Rollouts::Order order,
                                           http::Request request);

/// All active rollouts and the `ended` latest others, newest first, without their plans and events.
boost::json::array rollouts_json(const control::Rollouts& rollouts, std::size_t ended);

}  // namespace penumbra::admin
