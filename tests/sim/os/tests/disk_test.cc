#include <fstream>
#include <set>
#include <thread>

#include <fcntl.h>
#include <gmock/gmock.h>
#include <unistd.h>

#include "sim/os/process.h"
#include "sim/os/simulation.h"
#include "storage/whole_file.h"

namespace penumbra::sim {
namespace {

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using ::testing::ElementsAre;

std::string contents_of(const fs::path& file) {
    auto text = storage::read_whole(file);
    return text ? std::move(text).value() : "missing";
}

void with_host(const std::function<void(Host, const fs::path&)>& test, std::uint64_t seed = 1) {
    simulate(seed, [&] {
        const auto host = Host::add("host", "10.0.0.1");
        test(host, host.directory());
    });
}

TEST(DiskTest, ServesStreamsAndTheFilesystemLibrary) {
    with_host([](Host, const fs::path& root) {
        fs::create_directories(root / "a/b");
        std::ofstream(root / "a/z") << "one";
        std::ofstream(root / "a/z", std::ios::app) << " two";
        fs::copy(root / "a", root / "copy", fs::copy_options::recursive);
        EXPECT_EQ(fs::remove_all(root / "a"), 3u);
        fs::rename(root / "copy", root / "a");
        EXPECT_EQ(contents_of(root / "a/z"), "one two");
        EXPECT_THAT(std::vector<fs::path>(fs::directory_iterator(root / "a"), {}),
                    ElementsAre(root / "a/b", root / "a/z"));
    });
    EXPECT_FALSE(fs::exists("/sim/host"));
}

TEST(DiskTest, APowerLossKeepsOnlyWhatWasSynced) {
    with_host([](Host host, const fs::path& root) {
        ASSERT_TRUE(storage::write_whole(root / "kept", "synced"));
        std::ofstream(root / "kept", std::ios::app) << " and more";
        const int unnamed = open((root / "unnamed").c_str(), O_WRONLY | O_CREAT, 0600);
        fsync(unnamed);
        host.power_loss(Unsynced::all_lost);
        EXPECT_EQ(contents_of(root / "kept"), "synced");
        EXPECT_EQ(contents_of(root / "unnamed"), "missing");
        host.lose_disk();
        EXPECT_TRUE(fs::is_empty(root));
    });
}

TEST(DiskTest, APartialLossTearsAWriteAtASector) {
    std::set<std::size_t> sizes;
    for (std::uint64_t seed = 0; seed < 40; ++seed) {
        const auto test = [&](Host host, const fs::path& root) {
            ASSERT_TRUE(storage::write_whole(root / "file", "x"));
            std::ofstream(root / "file", std::ios::app) << std::string(999, 'x');
            host.power_loss();
            sizes.insert(contents_of(root / "file").size());
        };
        with_host(test, seed);
    }
    EXPECT_THAT(sizes, ElementsAre(1, 512, 1000));
}

TEST(DiskTest, SyncsTakeTimeAndCanStall) {
    with_host([](Host host, const fs::path& root) {
        host.set_sync_latency(1s);
        host.stall_disk();
        const auto writer =
            Process::spawn(host, "writer", [&] { return storage::write_whole(root / "file", "x") ? 0 : 1; });
        EXPECT_FALSE(writer.wait(1min));
        host.resume_disk();
        EXPECT_FALSE(writer.wait(1900ms));
        EXPECT_EQ(writer.wait(200ms), ExitStatus());
    });
}

TEST(DiskTest, AProcessDoesNotSeeTheRealMachine) {
    with_host([](Host host, const fs::path&) {
        const auto look = [] { return fs::exists("/proc/self") || !fs::is_empty("/tmp") ? 1 : 0; };
        EXPECT_EQ(Process::spawn(host, "looker", look).wait(1s), ExitStatus());
    });
}

}  // namespace
}  // namespace penumbra::sim
