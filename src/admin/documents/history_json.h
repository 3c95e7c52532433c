#pragma once

#include <boost/json/object.hpp>

#include "control/history.h"
#include "http/message.h"

namespace penumbra::admin {

/// GET /v1/history.
Result<boost::json::object> history_json(const control::History& history, const http::Query& query,
                                         control::WallMicros now);

}  // namespace penumbra::admin
