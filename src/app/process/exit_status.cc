#include "app/process/exit_status.h"

#include <string_view>

#include "cql/protocol/error_message.h"

namespace penumbra::app {

int exit_status_of(const Error& error) {
    const auto says = [&](std::string_view words) { return error.what.find(words) != std::string::npos; };
    // Cassandra also sends bad_credentials while the replicas of its role table are down, and a restart cures that.
    const bool is_wrong = cql::has_code(error, cql::ErrorCode::bad_credentials) &&
                          (says("password are incorrect") || says("not permitted to log in"));
    const bool is_unusable =
        error.code == Errc::invalid_argument && (says("requires a user name and password") ||
                                                 says("invalid user ID or password") || says("user name is empty"));
    return is_wrong || is_unusable ? 2 : 1;
}

}  // namespace penumbra::app
