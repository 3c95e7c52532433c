#include "app/process/exit_status.h"

#include <gtest/gtest.h>

#include "cql/protocol/error_message.h"

namespace penumbra::app {
namespace {

TEST(ExitStatus, OnlyALoginThatStaysWrongStopsTheRestarts) {
    const auto refused = [](const char* message) {
        const Error error(Errc::server, message, static_cast<int>(cql::ErrorCode::bad_credentials));
        return exit_status_of(error.in("--source"));
    };
    EXPECT_EQ(refused("Provided username mover and/or password are incorrect"), 2);
    EXPECT_EQ(refused("Username and/or password are incorrect"), 2);
    EXPECT_EQ(refused("Unable to perform authentication: Cannot achieve consistency level QUORUM"), 1);
    EXPECT_EQ(exit_status_of({Errc::invalid_argument, "authentication failed, invalid user ID or password"}), 2);
    EXPECT_EQ(exit_status_of({Errc::unavailable, "the source cluster did not respond in time"}), 1);
}

}  // namespace
}  // namespace penumbra::app
