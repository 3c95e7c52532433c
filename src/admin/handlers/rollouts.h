#pragma once

#include <boost/json/fwd.hpp>

#include "control/rollout/rollouts.h"
#include "http/message.h"

namespace penumbra::admin {

/// In /v1/events and /v1/overview.
inline constexpr std::size_t kEndedRolloutsShown = 5;

/// Serves /v1/rollouts and the routes below it.
Task<Result<http::Response>> handle_rollouts(control::Rollouts* rollouts, http::Request request);

/// All active rollouts and the `ended` latest others, newest first, without their plans and events.
boost::json::array rollouts_json(const control::Rollouts& rollouts, std::size_t ended);

}  // namespace penumbra::admin
