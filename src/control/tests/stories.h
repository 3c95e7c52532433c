#pragma once

#include <gtest/gtest.h>

#include "control/tests/fakes.h"

namespace penumbra::control::testing {

/// Runs a story in one life of the process.
inline void live(const std::filesystem::path& directory, Task<void> (*story)(World&), CoordinatorOptions options = {}) {
    Shard shard("control");
    World world(directory, std::move(options));
    run_here(shard, [](World& w, Task<void> (*told)(World&)) -> Task<void> {
        const auto started = co_await w.start();
        EXPECT_TRUE(started) << started.error().what;
        if (started) co_await told(w);
        co_await w.stop();
    }(world, story));
}

inline void in_world(Task<void> (*story)(World&), CoordinatorOptions options = {}) {
    const TempDirectory directory;
    live(directory.path(), story, std::move(options));
}

}  // namespace penumbra::control::testing
