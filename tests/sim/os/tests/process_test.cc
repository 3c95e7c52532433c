#include "sim/os/process.h"

#include <csignal>
#include <iostream>
#include <thread>

#include <gmock/gmock.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/log.h"
#include "sim/os/simulation.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;
using std::this_thread::sleep_for;
using ::testing::HasSubstr;
using Kind = ExitStatus::Kind;

Process spawn(std::function<int()> main) {
    return Process::spawn(Host::current(), "child", std::move(main));
}

Process spawn_counter(int& count) {
    return spawn([&count]() -> int {
        const std::shared_ptr<int> on_exit(&count, [](int* value) { *value = -1; });
        for (;; ++count) sleep_for(1s);
    });
}

TEST(ProcessTest, HasItsOwnOutputAndExitCode) {
    simulate(1, [] {
        const auto child = spawn([] {
            std::printf("printf ");
            std::cout << "cout";
            std::cerr << "cerr ";
            Log("test").error("logged");
            return 3;
        });
        EXPECT_EQ(child.wait(1s), (ExitStatus{Kind::exited, 3}));
        EXPECT_EQ(child.output(), "printf cout");
        EXPECT_THAT(child.errors(), ::testing::MatchesRegex("cerr 2030-01-01T00:00:00.* E test: logged\n"));
    });
}

TEST(ProcessTest, AnyThreadCanExit) {
    simulate(1, [] {
        const auto child = spawn([] {
            std::thread([] { _exit(7); }).join();
            return 0;
        });
        EXPECT_EQ(child.wait(1s), (ExitStatus{Kind::exited, 7}));
    });
}

TEST(ProcessTest, AKilledProcessRunsNoMoreCode) {
    int count = 0;
    simulate(1, [&] {
        const auto child = spawn_counter(count);
        EXPECT_EQ(child.wait(3500ms), std::nullopt);
        child.kill();
        sleep_for(1min);
        EXPECT_EQ(child.exit_status(), (ExitStatus{Kind::killed, SIGKILL}));
    });
    EXPECT_EQ(count, 3);
}

TEST(ProcessTest, AFrozenProcessContinuesAfterTheThaw) {
    simulate(1, [] {
        int count = 0;
        const auto child = spawn_counter(count);
        sleep_for(1500ms);
        child.freeze();
        sleep_for(1min);
        EXPECT_EQ(count, 1);
        child.thaw();
        sleep_for(1ms);
        EXPECT_EQ(count, 2);
    });
}

TEST(ProcessTest, ASignalIsWaitedForOrEndsTheProcess) {
    simulate(1, [] {
        const auto waiter = spawn([] {
            sigset_t signals;
            sigemptyset(&signals);
            sigaddset(&signals, SIGTERM);
            pthread_sigmask(SIG_BLOCK, &signals, nullptr);
            return sigtimedwait(&signals, nullptr, nullptr);
        });
        const auto sleeper = spawn(pause);
        sleep_for(1s);
        waiter.signal(SIGTERM);
        sleeper.signal(SIGTERM);
        EXPECT_EQ(waiter.wait(1s), (ExitStatus{Kind::exited, SIGTERM}));
        EXPECT_EQ(sleeper.wait(1s), (ExitStatus{Kind::killed, SIGTERM}));
    });
}

TEST(ProcessTest, ACrashEndsOnlyItsProcess) {
    simulate(1, [] {
        const auto expect_crash = [](int signal, const char* text, std::function<int()> main) {
            const auto child = spawn(std::move(main));
            EXPECT_EQ(child.wait(1s), (ExitStatus{Kind::crashed, signal}));
            EXPECT_THAT(child.errors(), HasSubstr(text));
        };
        for (int round = 0; round < 2; ++round) {
            expect_crash(SIGABRT, "assertion failed: getpid() == 0", [] { return ASSERT(getpid() == 0), 0; });
            expect_crash(SIGABRT, "uncaught exception: thrown", []() -> int { throw std::runtime_error("thrown"); });
            expect_crash(SIGSEGV, "Segmentation fault", [] {
                const volatile int* volatile nowhere = nullptr;
                return *nowhere;
            });
        }
    });
}

}  // namespace
}  // namespace penumbra::sim
