#include <atomic>
#include <condition_variable>
#include <future>
#include <map>
#include <mutex>
#include <random>
#include <set>
#include <shared_mutex>
#include <thread>

#include <gmock/gmock.h>
#include <unistd.h>

#include "sim/os/host.h"
#include "sim/os/simulation.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;
using std::this_thread::sleep_for;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

auto fails_with(const char* first, const char* second = "") {
    return ThrowsMessage<SimulationError>(AllOf(HasSubstr(first), HasSubstr(second)));
}

TEST(TimeTest, ASleepTakesOnlyVirtualTime) {
    const auto summary = simulate(1, [] {
        const auto before = Clock::system().now();
        sleep_for(10h);
        EXPECT_GE(Clock::system().now() - before, 10h);
        EXPECT_EQ(Clock::system().wall_micros() / 1'000'000, (kEpoch + 10h).count());
    });
    EXPECT_LT(summary.elapsed, 10h + 1ms);
}

TEST(TimeTest, AnOffsetMovesOnlyTheWallClock) {
    simulate(1, [] {
        const auto before = Clock::system().now();
        Host::current().set_clock_offset(-1h);
        EXPECT_EQ(time(nullptr), (kEpoch - 1h).count());
        EXPECT_GE(Clock::system().now(), before);
    });
}

TEST(TimeTest, LoopsThatPollLetTimePass) {
    simulate(1, [] {
        std::atomic<int> stage = 0;
        const std::jthread setter([&] {
            for (int next = 1; next <= 2; ++next) {
                sleep_for(20ms);
                stage = next;
            }
        });
        while (stage < 1) std::this_thread::yield();
        while (stage < 2) Clock::system().now();
    });
}

std::string order_of_threads(std::uint64_t seed) {
    std::string order;
    simulate(seed, [&] {
        std::vector<std::jthread> threads;
        for (char name = 'a'; name < 'f'; ++name) threads.emplace_back([&order, name] { order += name; });
    });
    return order;
}

TEST(SchedulerTest, TheSeedDecidesTheOrderOfThreads) {
    std::set<std::string> orders;
    for (std::uint64_t seed = 0; seed < 20; ++seed) {
        orders.insert(order_of_threads(seed));
        EXPECT_EQ(order_of_threads(seed), order_of_threads(seed));
    }
    EXPECT_GT(orders.size(), 10u);
}

TEST(SchedulerTest, TheSeedDecidesRandomNumbers) {
    const auto draw = [](std::uint64_t seed) {
        unsigned drawn = 0;
        simulate(seed, [&] { drawn = std::random_device()(); });
        return drawn;
    };
    EXPECT_EQ(draw(1), draw(1));
    EXPECT_NE(draw(1), draw(2));
}

TEST(SchedulerTest, EarlierAllocationsDoNotChangeTheOrderOfAddresses) {
    const auto order_of_blocks = [] {
        std::string order;
        simulate(1, [&] {
            std::map<std::unique_ptr<char[]>, char> blocks;
            for (int i = 0; i < 50; ++i) blocks.emplace(std::make_unique<char[]>(i * 37 % 200), 'A' + i);
            for (const auto& [block, name] : blocks) order += name;
        });
        return order;
    };
    const auto first = order_of_blocks();
    std::vector<std::string> holes(200);
    for (std::size_t size = 0; size < holes.size(); ++size) holes[size].resize(size);
    std::erase_if(holes, [](const auto& hole) { return hole.size() % 3 == 0; });
    EXPECT_EQ(order_of_blocks(), first);
}

TEST(SchedulerTest, ReportsADeadlockWithTheNamesOfThreads) {
    const auto deadlock = [] {
        std::mutex mutex;
        const std::lock_guard held(mutex);
        std::thread([&] {
            pthread_setname_np(pthread_self(), "second");
            const std::lock_guard again(mutex);
        }).join();
    };
    EXPECT_THAT([&] { simulate(1, deadlock); }, fails_with("deadlock", "test/second waits for a mutex"));
}

TEST(SchedulerTest, ReportsALivelock) {
    const auto spin = [] {
        for (;;) usleep(0);
    };
    EXPECT_THAT([&] { simulate(1, spin); }, fails_with("livelock", "test/main"));
}

TEST(SchedulerTest, ReportsTheTimeLimit) {
    EXPECT_THAT([] { simulate(1, [] { sleep_for(2h); }, {.time_limit = 1h}); }, fails_with("time limit"));
}

TEST(SchedulerTest, ReportsAnUnsupportedCall) {
    EXPECT_THAT([] { simulate(1, [] { EXPECT_LT(dup(0), 0); }); }, fails_with("does not support dup"));
}

TEST(SchedulerTest, RethrowsTheExceptionOfMain) {
    EXPECT_THROW(simulate(1, [] { throw std::range_error("thrown"); }), std::range_error);
}

thread_local std::shared_ptr<int> own;

TEST(ThreadTest, EachThreadHasItsOwnVariablesErrnoAndExceptions) {
    std::vector<std::weak_ptr<int>> all;
    const auto body = [&all](int id) {
        EXPECT_EQ(own, nullptr);
        all.push_back(own = std::make_shared<int>(id));
        try {
            throw std::runtime_error(std::to_string(id));
        } catch (...) {
            errno = id;
            sleep_for(1ms);
            EXPECT_EQ(errno, id);
            EXPECT_THAT([] { throw; }, ThrowsMessage<std::runtime_error>(std::to_string(id)));
        }
        EXPECT_EQ(*own, id);
    };
    simulate(1, [&] { const std::jthread first(body, 1), second(body, 2); });
    for (const auto& variable : all) EXPECT_TRUE(variable.expired());
}

TEST(ThreadTest, LocksExclude) {
    simulate(1, [] {
        std::recursive_mutex mutex;
        std::shared_mutex shared;
        std::once_flag once;
        const auto body = [&] {
            std::call_once(once, [] { sleep_for(100s); });
            {
                const std::lock_guard outer(mutex), inner(mutex);
                sleep_for(10s);
            }
            const std::unique_lock writer(shared);
            sleep_for(15s);
        };
        {
            const std::jthread first(body), second(body);
        }
        EXPECT_EQ(std::chrono::floor<Seconds>(elapsed()), 140s);
    });
}

TEST(ThreadTest, ConditionsAndFuturesWaitInVirtualTime) {
    simulate(1, [] {
        auto answer = std::async(std::launch::async, [] { return sleep_for(1min), 42; });
        EXPECT_EQ(answer.wait_for(1s), std::future_status::timeout);
        EXPECT_EQ(answer.get(), 42);

        std::mutex mutex;
        std::condition_variable_any changed;
        const std::jthread waiter([&](const std::stop_token& stop) {
            std::unique_lock lock(mutex);
            EXPECT_EQ(changed.wait_for(lock, 1s), std::cv_status::timeout);
            changed.wait(lock, stop, [] { return false; });
        });
        sleep_for(1min);
    });
}

}  // namespace
}  // namespace penumbra::sim
