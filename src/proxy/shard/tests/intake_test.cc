#include "proxy/shard/intake.h"

#include <deque>
#include <memory>
#include <vector>

#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

class WaitingClient final : public Intake::Client {
  public:
    WaitingClient(std::size_t requests, std::vector<const WaitingClient*>& served)
        : requests_(requests), served_(served) {}
    std::size_t on_turn() override {
        served_.push_back(this);
        return requests_;
    }

  private:
    std::size_t requests_;
    std::vector<const WaitingClient*>& served_;
};

TEST(IntakeTurns, ServeWaitingClientsInOrderUpToTheLimit) {
    cluster::testing::Loop loop;
    Intake intake;
    std::vector<const WaitingClient*> served;
    std::deque<WaitingClient> clients;
    loop.on([&] {
        intake.count(Intake::kRequestsPerTurn - 1);
        EXPECT_TRUE(intake.is_open());
        intake.count(1);
        EXPECT_FALSE(intake.is_open());
        for (int i = 0; i < 6; ++i) intake.wait(clients.emplace_back(Intake::kRequestsPerTurn / 2, served));
        clients.pop_back();  // A client that is destroyed gets no turn.
    });
    std::vector<std::size_t> after_each_turn;
    loop.until([&] {
        after_each_turn.push_back(served.size());
        EXPECT_EQ(intake.is_open(), served.size() == clients.size()) << "a new client must not overtake";
        return served.size() == clients.size();
    });
    EXPECT_EQ(after_each_turn, (std::vector<std::size_t>{0, 2, 4, 5}));
    for (std::size_t i = 0; i < served.size(); ++i) EXPECT_EQ(served[i], &clients[i]);
}

TEST(IntakeTurns, AnswerEachRequestOfManyBusyClientsOnce) {
    constexpr std::int16_t kFirst = 1000, kDepth = Intake::kRequestsPerTurn / 2;
    World world;
    Bytes burst;
    for (std::int16_t stream = kFirst; stream < kFirst + kDepth; ++stream)
        cql::encode_query(burst, {.stream = stream}, "INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'x')",
                          {});
    std::vector<std::unique_ptr<Client>> clients(9);
    for (auto& client : clients) client = world.client();
    for (auto& client : clients) client->raw(burst);
    world.loop.until([&] { return !world.source->applied.empty(); });
    clients.pop_back();
    for (auto& client : clients) {
        for (std::int16_t stream = kFirst; stream < kFirst + kDepth; ++stream) {
            ASSERT_TRUE(Client::is_result(client->wait(stream)));
            EXPECT_EQ(client->answers[stream].size(), 1U);
        }
    }
}

}  // namespace
}  // namespace penumbra::proxy::testing
