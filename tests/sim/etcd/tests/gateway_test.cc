#include "sim/etcd/gateway.h"

#include <random>

#include <boost/json.hpp>
#include <gmock/gmock.h>

#include "etcd/gateway.h"
#include "etcd/json_fields.h"
#include "etcd/tests/etcd_server.h"
#include "http/client.h"

namespace penumbra::sim {
namespace {

namespace json = boost::json;
using etcd::to_base64;

/// Removes what names the cluster, and the headers inside a transaction, which no client reads.
void normalize(json::value& answer, bool is_nested = false) {
    if (auto* elements = answer.if_array()) {
        for (auto& element : *elements) normalize(element, true);
    }
    auto* members = answer.if_object();
    if (!members) return;
    for (const auto* name : {"cluster_id", "member_id", "raft_term", "ID"}) members->erase(name);
    if (is_nested) members->erase("header");
    if (members->contains("lease")) (*members)["lease"] = "some";
    for (auto& member : *members) normalize(member.value(), is_nested);
}

/// Sends each request to a real etcd and to the simulated one, and expects the same answer.
class EtcdGatewayTest : public ::testing::Test {
  protected:
    /// In `request`, "LEASE" stands for each side's id of the lease that was granted last.
    void compare(const std::string& path, const json::object& request) {
        const auto body = json::serialize(request);
        SCOPED_TRACE(path + " " + body.substr(0, 1000));
        const http::ClientRequest real_request{"POST", path, {{"Host", "etcd"}}, with_lease(body, real_lease_), true};
        const auto real = client_.send(real_request, Deadline::in(Clock::system(), Seconds(30)));
        ASSERT_TRUE(real) << real.error().what;
        const auto simulated = answer_etcd_request(store_, path, with_lease(body, simulated_lease_), SteadyTime());
        auto expected = json::parse(real.value().body);
        auto actual = json::parse(simulated.body);
        if (path == "/v3/lease/grant") {
            real_lease_ = etcd::text(expected, "ID");
            simulated_lease_ = etcd::text(actual, "ID");
        }
        normalize(expected);
        normalize(actual);
        EXPECT_EQ(simulated.status, real.value().status);
        EXPECT_TRUE(actual == expected) << "simulated: " << actual << "\nreal: " << expected;
    }

    unsigned draw(unsigned bound) { return static_cast<unsigned>(random_() % bound); }
    std::string draw_key() { return to_base64(std::string(1, static_cast<char>('a' + draw(8)))); }
    std::string draw_value() { return to_base64(std::string(draw(3), 'v')); }
    std::string draw_revision() { return std::to_string(std::max<std::int64_t>(store_.revision() + 1 - draw(10), 0)); }

    json::object draw_keys() {
        json::object keys{{"key", draw_key()}};
        if (draw(2) == 0) keys["range_end"] = draw_key();
        return keys;
    }
    json::object draw_put() {
        return {{"key", draw_key()}, {"value", draw_value()}, {"lease", draw(4) ? "0" : "LEASE"}};
    }
    json::object draw_range() {
        auto range = draw_keys();
        range["limit"] = std::to_string(draw(4));
        range["keys_only"] = draw(4) == 0;
        if (draw(2) == 0) range["revision"] = draw_revision();
        if (draw(3) == 0) range["min_mod_revision"] = draw_revision();
        return range;
    }
    json::array draw_conditions() {
        json::array conditions;
        if (draw(2) == 0) {
            conditions.push_back({{"key", draw_key()},
                                  {"target", "MOD"},
                                  {"result", "EQUAL"},
                                  {"mod_revision", draw(2) ? "0" : draw_revision()}});
        }
        if (draw(3) == 0)
            conditions.push_back(
                {{"key", draw_key()}, {"target", "VALUE"}, {"result", "EQUAL"}, {"value", draw_value()}});
        return conditions;
    }
    json::array draw_branch() {
        json::array branch;
        for (auto left = draw(4); left > 0; --left) {
            const auto kind = draw(4);
            if (kind == 0) branch.push_back(json::object{{"request_range", draw_keys()}});
            // The test of the limits covers deletions of ranges.
            if (kind == 1) branch.push_back(json::object{{"request_delete_range", json::object{{"key", draw_key()}}}});
            if (kind > 1) branch.push_back(json::object{{"request_put", draw_put()}});
        }
        return branch;
    }

  private:
    static std::string with_lease(std::string body, const std::string& id) {
        for (std::size_t at = 0; (at = body.find("\"LEASE\"", at)) != std::string::npos;) body.replace(at + 1, 5, id);
        return body;
    }

    etcd::testing::EtcdServer real_;
    http::Client client_{{.addresses = etcd::look_up(real_.state("test")).value()}};
    EtcdStore store_;
    std::string real_lease_ = "1";
    std::string simulated_lease_ = "1";
    std::mt19937 random_{1};
};

TEST_F(EtcdGatewayTest, AnswersRandomRequestsAsEtcdDoes) {
    for (int i = 0; i < 800 && !HasFailure(); ++i) {
        const auto kind = draw(40);
        if (kind == 0) compare("/v3/kv/compaction", {{"revision", draw_revision()}, {"physical", true}});
        if (kind == 1 || kind == 2) compare("/v3/lease/grant", {{"TTL", "1000"}});
        if (kind == 3) compare("/v3/lease/revoke", {{"ID", "LEASE"}});
        if (kind == 4) compare("/v3/lease/keepalive", {{"ID", "LEASE"}});
        if (kind == 5) compare("/v3/kv/deleterange", draw_keys());
        if (kind > 5 && kind < 10) compare("/v3/kv/put", draw_put());
        if (kind >= 10 && kind < 25) compare("/v3/kv/range", draw_range());
        if (kind >= 25)
            compare("/v3/kv/txn",
                    {{"compare", draw_conditions()}, {"success", draw_branch()}, {"failure", draw_branch()}});
    }
}

TEST_F(EtcdGatewayTest, HasTheLimitsOfEtcd) {
    const auto transact = [this](json::array branch) { compare("/v3/kv/txn", {{"success", std::move(branch)}}); };
    const auto put = [](const std::string& key, std::size_t bytes) {
        return json::object{{"request_put", {{"key", to_base64(key)}, {"value", to_base64(std::string(bytes, 'v'))}}}};
    };
    json::array puts;
    for (int i = 0; i < 128; ++i) puts.push_back(put(std::to_string(i), 1));
    transact(puts);
    puts.push_back(put("one more", 1));
    transact(puts);
    transact({put("a", 700'000), put("b", 700'000)});
    transact({put("a", 800'000), put("b", 800'000)});
    transact({put("p/a", 1), {{"request_delete_range", {{"key", to_base64("p/")}, {"range_end", to_base64("p0")}}}}});
    compare("/v3/kv/range", {{"key", ""}});
    compare("/v3/lease/timetolive", {{"ID", "7"}});
}

TEST(EtcdGatewaySupportTest, RejectsWhatItDoesNotSimulate) {
    EtcdStore store;
    EXPECT_THROW(answer_etcd_request(store, "/v3/watch", "{}", {}), std::invalid_argument);
    EXPECT_THROW(answer_etcd_request(store, "/v3/kv/put", R"({"key": "YQ==", "prev_kv": true})", {}),
                 std::invalid_argument);
}

}  // namespace
}  // namespace penumbra::sim
