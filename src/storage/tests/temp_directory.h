#pragma once

#include <cstdlib>
#include <filesystem>
#include <string>

namespace penumbra::storage::testing {

/// A directory that goes away with the test.
class TempDirectory {
  public:
    TempDirectory() {
        // In memory where there is such a place: what a dead process leaves behind is the same, and a sync costs
        // nothing.
        const std::filesystem::path memory("/dev/shm");
        const auto parent = std::filesystem::is_directory(memory) ? memory : std::filesystem::temp_directory_path();
        std::string name = (parent / "penumbra-test-XXXXXX").string();
        path_ = ::mkdtemp(name.data());
    }
    ~TempDirectory() {
        std::error_code ignored;
        std::filesystem::remove_all(path_, ignored);
    }
    TempDirectory(const TempDirectory&) = delete;
    const std::filesystem::path& path() const { return path_; }

  private:
    std::filesystem::path path_;
};

}  // namespace penumbra::storage::testing
