#include "http/rate_limit.h"

#include <algorithm>

namespace penumbra::http {

double RateLimit::left_at(const Bucket& bucket, SteadyTime now) const {
    const auto seconds = std::chrono::duration<double>(now - bucket.at).count();
    return std::min(2 * per_second_, bucket.left + seconds * per_second_);
}

bool RateLimit::take(const std::string& address, SteadyTime now) {
    // A full bucket is as good as none.
    if (buckets_.size() >= kMostAddresses)
        std::erase_if(buckets_, [&](const auto& one) { return left_at(one.second, now) >= 2 * per_second_; });
    const auto found = buckets_.find(address);
    // A flood of addresses is not from operators; addresses that are known already go on.
    if (found == buckets_.end() && buckets_.size() >= kMostAddresses) return false;
    auto& bucket = found != buckets_.end() ? found->second : buckets_[address];
    bucket.left = found != buckets_.end() ? left_at(bucket, now) : 2 * per_second_;
    bucket.at = now;
    if (bucket.left < 1) return false;
    bucket.left -= 1;
    return true;
}

}  // namespace penumbra::http
