#include "admin/follower_admin.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "http/tests/support/raw_client.h"

namespace penumbra::admin {
namespace {

using http::testing::loopback;
using http::testing::RawClient;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

class FollowerAdminTest : public ::testing::Test {
  protected:
    void SetUp() override {
        control_.start();
        at_ = admin_.listen(loopback(), {}).value();
    }
    void TearDown() override { control_.stop(); }
    std::string ask(std::string_view path, std::string_view headers = "") {
        RawClient client(at_);
        client.send(fmt::format("GET {} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{}\r\n", path, headers));
        return client.read_all();
    }

    Shard control_{"control"};
    metrics::Collectors collectors_;
    std::string leader_;  // changes between requests alone
    bool ready_ = true;
    FollowerAdmin admin_{control_, {}, collectors_, {[this] { return leader_; }, [this] { return ready_; }}};
    Endpoint at_;
};

TEST_F(FollowerAdminTest, StaysInServiceWithoutALeader) {
    EXPECT_THAT(ask("/readyz"), StartsWith("HTTP/1.1 200"));
    EXPECT_THAT(ask("/v1/status"), AllOf(StartsWith("HTTP/1.1 503"), HasSubstr("no proxy leads the fleet now")));
    ready_ = false;
    EXPECT_THAT(ask("/readyz"), StartsWith("HTTP/1.1 503"));
    EXPECT_THAT(ask("/livez"), StartsWith("HTTP/1.1 200"));
}

TEST_F(FollowerAdminTest, NamesALeaderWhomItCannotAskItself) {
    leader_ = "https://10.0.0.1:8080";  // and we speak in clear
    EXPECT_THAT(ask("/v1/status?deep=1"), AllOf(StartsWith("HTTP/1.1 307"), HasSubstr(leader_ + "/v1/status?deep=1"),
                                                HasSubstr("use --admin https://10.0.0.1:8080")));
}

TEST_F(FollowerAdminTest, PassesNothingToAndFro) {
    leader_ = to_string(at_);  // one that takes us for the leader as well
    EXPECT_THAT(ask("/v1/status"), AllOf(StartsWith("HTTP/1.1 503"), HasSubstr("no proxy leads the fleet now")));
}

}  // namespace
}  // namespace penumbra::admin
