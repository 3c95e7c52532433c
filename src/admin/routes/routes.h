#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "http/message.h"

namespace penumbra::admin {

struct Route {
    std::string_view method;
    std::string_view path;  ///< "/v1/migrations/{migration}/copy"
};

/// Every request that the API answers, besides the dashboard's files. Nothing else reaches a handler, and a test holds
/// openapi.json against this list.
std::span<const Route> routes();

/// The one that a request takes, or null. `path`: decoded segments.
const Route* find_route(std::string_view method, const std::vector<std::string>& path);

/// "GET, POST": what that path takes; empty where there is no such path.
std::string methods_of(const std::vector<std::string>& path);

/// The encoded path, without the query.
std::string path_of(const http::Request& request);

}  // namespace penumbra::admin
