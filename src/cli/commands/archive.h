#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace penumbra::cli {

/// A .tar.gz in memory: files of a bundle, a few megabytes at most.
class Archive {
  public:
    /// All files are in a folder of this name, and of this time (seconds since 1970).
    Archive(std::string folder, std::int64_t time) : folder_(std::move(folder)), time_(time) {}
    void add(std::string_view name, std::string_view text);
    /// Readable by its owner alone. Does not replace a file. "-" is the standard output.
    Status write(const std::string& path) const;

  private:
    std::string folder_;
    std::int64_t time_;
    std::string tar_;
};

}  // namespace penumbra::cli
