#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "base/clock.h"

namespace penumbra::http {

/// How many requests an address may send: so many a second, and twice as many at once after a pause. One thread.
class RateLimit {
  public:
    explicit RateLimit(double per_second) : per_second_(per_second) {}

    /// Whether this request is taken.
    bool take(const std::string& address, SteadyTime now);

  private:
    struct Bucket {
        double left = 0;
        SteadyTime at;
    };
    double left_at(const Bucket& bucket, SteadyTime now) const;

    static constexpr std::size_t kMostAddresses = 1024;
    const double per_second_;
    std::map<std::string, Bucket> buckets_;
};

}  // namespace penumbra::http
