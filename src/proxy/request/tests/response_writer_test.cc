#include "proxy/request/response_writer.h"

#include <gtest/gtest.h>

#include "proxy/tests/support/request_parts.h"

namespace penumbra::proxy::testing {
namespace {

using ClientErrors = PlannedRequest;
using OneResponse = RequestParts;

TEST_F(ClientErrors, SayWhetherARetryIsSafe) {
    using cluster::Applied;
    const Error late(Errc::timeout, "late"), full(Errc::overloaded, "full");
    EXPECT_EQ(client_error(plan(kAcmeRead), late, Applied::unknown).code, cql::ErrorCode::read_timeout);
    EXPECT_EQ(client_error(request, full, Applied::unknown).code, cql::ErrorCode::overloaded);
    EXPECT_EQ(client_error(plan(kAcmeWrite), late, Applied::no).code, cql::ErrorCode::unavailable);
    EXPECT_EQ(client_error(request, full, Applied::no).code, cql::ErrorCode::overloaded);
    EXPECT_EQ(client_error(request, full, Applied::unknown).code, cql::ErrorCode::write_timeout);
}

TEST_F(ClientErrors, NameTheTypeOfTheWrite) {
    for (const auto& [text, name] :
         {std::pair(kAcmeWrite, "SIMPLE"), {kAcmeCount, "COUNTER"}, {kAcmeCondition, "CAS"}}) {
        const auto error = client_error(plan(text), Error(Errc::timeout, "late"), cluster::Applied::unknown);
        EXPECT_EQ(std::get<cql::WriteTimeout>(error.detail).write_type, name);
    }
}

TEST_F(OneResponse, IsTheFirstThatWasGiven) {
    const auto stream = receive(kAcmeWrite);
    on([this] {
        response->keep_void();
        response->answer_failure(Error(Errc::timeout, "late"), cluster::Applied::unknown);
        response->answer_kept();
    });
    EXPECT_EQ(Client::error(client->wait(stream)), cql::ErrorCode::write_timeout);
    world.loop.turn();
    EXPECT_EQ(client->answers[stream].size(), 1U);
    EXPECT_EQ(shard->counters().errors, 1U);
    EXPECT_EQ(shard->gate(kAcme).failures(), 1U);
}

TEST_F(OneResponse, OfASubrequestGoesToItsSplitRequest) {
    const auto stream = receive(kAcmeWrite);
    on([this] {
        request.subrequest = std::make_shared<Subrequest>();
        primary->adopt({Side::target, LegOutcome::ok});
        response->keep_void();
        response->answer_kept();
    });
    world.loop.turn();
    EXPECT_TRUE(request.subrequest->response.is_set());
    EXPECT_EQ(request.subrequest->primary.side, Side::target);
    EXPECT_TRUE(client->answers[stream].empty());
}

TEST_F(ClientErrors, KeepAServersCodeUnlessItRequiresFieldsThatAreLost) {
    const auto relayed = [this](cql::ErrorCode code) {
        Error error(Errc::server, "refused");
        error.detail = static_cast<std::int32_t>(code);
        return client_error(plan(kAcmeWrite), error, cluster::Applied::no).code;
    };
    using enum cql::ErrorCode;
    for (const auto code : {invalid, unauthorized, overloaded}) EXPECT_EQ(relayed(code), code);
    for (const auto code : {unavailable, write_timeout, read_timeout, read_failure, function_failure, write_failure,
                            cas_write_unknown, already_exists, unprepared})
        EXPECT_EQ(relayed(code), server_error) << cql::to_string(code);
}

}  // namespace
}  // namespace penumbra::proxy::testing
