#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>

#include "base/clock.h"
#include "routing/phase.h"
#include "sync/throttle/felt.h"

namespace penumbra::sync {

/// How many portions a job works on at once. Measurements in, a number out: pure.
///
/// What applications feel comes first. Where the 99th percentile of a cluster's answers to them is above what is
/// allowed, half as many portions run. If it stays there with one alone, the job is not the reason, and what the
/// cluster needs without it is allowed. Otherwise more run as long as that brings more rows a second, and every few
/// seconds it is tried again.
class Parallelism {
  public:
    struct Options {
        std::size_t first = 8;
        std::size_t most = 64;
        Nanos allowed = Millis(30);
    };

    explicit Parallelism(Options options);

    /// To be called at even intervals.
    void look(const Felt::Both& felt, double rows_per_second);
    std::size_t now() const { return now_; }
    /// Why it is not more: "source p99 42 ms, allowed 30". Empty: applications have no part in it.
    const std::string& why() const { return why_; }

  private:
    /// The cluster that is above what is allowed.
    std::optional<routing::Side> slow(const Felt::Both& felt) const;
    void give_way(routing::Side side, Nanos p99);
    void climb(double rows_per_second);
    /// The next number to try: twice as many, or a quarter more once a cluster was slow.
    std::size_t more() const;

    static constexpr int kLooksPerStep = 3;
    static constexpr int kLooksAlone = 8;
    static constexpr int kStepsUntilAnotherTry = 8;

    const std::size_t most_;
    std::array<Nanos, 2> allowed_;
    std::size_t now_;
    std::string why_;
    int alone_ = 0;  ///< looks at a slow cluster with one portion at work

    // The climb: what `best_` portions bring, and whether more are being tried.
    double rows_ = 0;  ///< per second, summed over the looks of this step
    int looks_ = 0;
    double best_rate_ = 0;
    std::size_t best_ = 0;
    bool tries_more_ = true;
    bool careful_ = false;
    int steps_ = 0;  ///< since the last try
};

}  // namespace penumbra::sync
