// How fast owed statements are sent: never above the bound, and as many at once as the pacer allows.
#include <gtest/gtest.h>

#include "cql/protocol/requests.h"
#include "cql/protocol/responses.h"
#include "sync/tests/accepted.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

using namespace std::chrono_literals;

class ReplayPace : public testing::Replaying {
  protected:
    ReplayPace() { cql::encode_void(target.reply, {}); }
    void owe(int statements) {
        Bytes frame, payload;
        cql::encode_query(frame, {}, "INSERT INTO app.rows (k) VALUES (1)", {});
        encode_owed_statement(testing::kAccepted, "app", {}, {}, frame, payload);
        loop.on([&] {
            for (int i = 0; i < statements; ++i)
                journal->append(1, kScope, payload, [this](auto id) { journal->release(id.value()); });
        });
        loop.until([&] { return journal->owed(1, 1'000'000).size() == static_cast<std::size_t>(statements); });
    }
    void pay() {
        start();
        loop.until([this] { return paid(); });
    }
};

TEST_F(ReplayPace, NeverFasterThanAllowed) {
    options.per_second = 40;
    owe(60);
    pay();
    ASSERT_EQ(target.sent_at.size(), 60U);
    // A second's worth may be made up for at once, here at the start; from then on each has to wait for its turn.
    const auto begin = target.sent_at.front();
    for (std::size_t i = 0; i < target.sent_at.size(); ++i) {
        const auto seconds = std::chrono::duration<double>(target.sent_at[i] - begin).count();
        EXPECT_LE(static_cast<double>(i), 40 * (1 + seconds) + 1) << i;
    }
    EXPECT_EQ(replayer->counts().statements, 60U);
}

TEST_F(ReplayPace, OneAtATimeToAClusterThatIsSlow) {
    scanner = std::make_shared<Scanner>(
        std::make_shared<Pacer>(Pacer::Sources{{}, {}, [] { return Window::Limits{.background_mean = 2ms}; }}));
    target.takes = 20ms;
    owe(1000);
    start();
    loop.until([this] { return !target.sent_at.empty() && replayer->counts().at_once == 1; });
    EXPECT_EQ(target.most_at_once, Window::kFirstLoad);
}

TEST_F(ReplayPace, DistanceWidensTheWindow) {
    scanner = std::make_shared<Scanner>(
        std::make_shared<Pacer>(Pacer::Sources{{}, [](routing::Side) { return Nanos(150ms); }, {}}));
    target.takes = 150ms;
    owe(2000);
    pay();
    EXPECT_GT(target.most_at_once, 2 * Window::kMaxLoad);
}

TEST_F(ReplayPace, NoMoreAtOnceThanAllowed) {
    options.parallelism = 4;
    target.takes = 5ms;
    owe(200);
    pay();
    EXPECT_EQ(target.most_at_once, 4U);
}

}  // namespace
}  // namespace penumbra::sync
