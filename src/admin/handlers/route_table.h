#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "admin/routes/access.h"
#include "base/result.h"
#include "http/message.h"
#include "runtime/task.h"

namespace penumbra::admin {

class Api;

/// One request on its way to a handler, with the role of its caller.
struct Call : http::Request {
    Role role = Role::viewer;

    /// The migration, tenant, job, rollout or cluster that the path names.
    const std::string& name() const { return path[2]; }
    /// Of a path below /v1/migrations/NAME. Empty for the same resource of the whole server.
    std::optional<std::string> migration() const {
        return path[1] == "migrations" ? std::optional(name()) : std::nullopt;
    }
};

struct Route {
    std::string_view method;
    std::string_view path;  ///< "/v1/migrations/{migration}/copy"
    /// Null if AdminServer answers, because the route needs no workflow.
    Task<Result<http::Response>> (*handler)(Api&, Call) = nullptr;
};

/// Every request that the API answers, besides the dashboard's files. A test holds openapi.json against this list.
std::span<const Route> routes();

/// The one that a request takes, or null. `path`: decoded segments.
const Route* find_route(std::string_view method, const std::vector<std::string>& path);

/// "GET, POST": what that path takes; empty where there is no such path.
std::string methods_of(const std::vector<std::string>& path);

}  // namespace penumbra::admin
