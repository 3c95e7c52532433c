#pragma once

#include <stop_token>
#include <string>

#include "base/result.h"
#include "runtime/async.h"

namespace penumbra::app {

/// Posts JSON documents on a thread of its own. HTTPS trusts the system's CAs.
class Webhook {
  public:
    /// An empty URL succeeds and sends nothing. Any status but 2xx is an error.
    Task<Status> post(std::string url, std::string body);
    /// Ends a post under way, and fails later ones.
    void stop() { stop_.request_stop(); }

  private:
    std::stop_source stop_;
    Worker worker_{"webhook"};
};

}  // namespace penumbra::app
