#pragma once

#include <string>

#include "http/message.h"

namespace penumbra::admin {

/// The encoded path, without the query.
std::string path_of(const http::Request& request);

}  // namespace penumbra::admin
