#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "runtime/async.h"

namespace penumbra::control {

/// How many probes a gate sends at once. A distant cluster needs more of them. A busy one shows that it has enough by
/// responding later.
class ProbeWindow {
  public:
    ProbeWindow(std::size_t least, std::size_t most) : least_(least), most_(most), size_(least) {}

    std::size_t size() const { return size_; }
    template <class T>
    Task<std::vector<T>> run(std::vector<Task<T>> probes) {
        const auto& clock = Shard::here().clock();
        const auto began = clock.now();
        auto results = co_await when_all(std::move(probes));
        const auto took = clock.now() - began;
        fastest_ = std::min(fastest_, took);
        size_ = std::clamp(took <= fastest_ + fastest_ / 2 ? 2 * size_ : size_ / 2, least_, most_);
        co_return results;
    }

  private:
    const std::size_t least_, most_;
    std::size_t size_;
    Nanos fastest_ = Nanos::max();
};

}  // namespace penumbra::control
