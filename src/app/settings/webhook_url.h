#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "runtime/endpoint.h"

namespace penumbra::app {

struct WebhookUrl {
    bool is_https = false;
    std::string authority;
    HostPort server;
    std::string target;

    /// An error does not repeat the URL, which is often a secret.
    static Result<WebhookUrl> parse(std::string_view url);
};

}  // namespace penumbra::app
