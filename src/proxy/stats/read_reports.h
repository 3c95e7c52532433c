#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string_view>

#include "base/clock.h"
#include "metrics/exposition.h"
#include "proxy/stats/not_compared.h"
#include "routing/phase.h"
#include "routing/scope.h"

namespace penumbra::proxy {

/// How a read that both clusters were asked ended.
enum class ReadResult : std::uint8_t {
    equal,
    late,        ///< equal once what was pending had reached the other cluster
    different,   ///< its rows differed and nothing was pending: they are resynced
    unlike,      ///< the answers differ although the rows are equal
    refused,     ///< the other cluster refuses the statement for what it says
    unanswered,  ///< a cluster did not answer
    undecided,   ///< the rows kept changing, or what was pending did not get there in time
};
inline constexpr std::array kReadResults{ReadResult::equal,    ReadResult::late,    ReadResult::different,
                                         ReadResult::unlike,   ReadResult::refused, ReadResult::unanswered,
                                         ReadResult::undecided};
std::string_view to_string(ReadResult result);

/// Stretches of time in which a cluster answered reads slowly: many reads that wait for one garbage collection are one
/// pause.
class Pauses {
  public:
    static constexpr Nanos kLong = std::chrono::milliseconds(100);

    void answered(SteadyTime asked, SteadyTime answered);
    std::uint64_t count() const { return count_; }
    Nanos longest() const { return longest_; }

  private:
    std::uint64_t count_ = 0;
    Nanos longest_{0};
    SteadyTime from_{}, until_{};  ///< the latest one
};

/// What became of the reads of one migration that both clusters were asked.
struct ReadReport {
    std::array<std::uint64_t, kReadResults.size()> results{};
    struct OfCluster {
        metrics::HistogramSnapshot times;
        std::uint64_t pauses = 0;
        Nanos longest_pause{0};
    };
    std::array<OfCluster, 2> clusters;  ///< by Side

    std::uint64_t of(ReadResult result) const { return results[static_cast<std::size_t>(result)]; }
    std::uint64_t all() const;
    const OfCluster& of(routing::Side side) const { return clusters[static_cast<std::size_t>(side)]; }
};

/// The share of reads that both clusters are asked, whose reads may be, and what became of them. Any thread; only reads
/// that were drawn take the lock.
class ReadReports {
  public:
    /// Of a million reads; 0: none. Requests under way are not told.
    void set_share(std::uint32_t per_million) { share_.store(per_million, std::memory_order_relaxed); }
    const std::atomic<std::uint32_t>& share() const { return share_; }

    /// The scopes whose rows are all on both clusters, or owed. One that was not among them begins a new report.
    void set_copied(std::set<routing::ScopeId> scopes);
    bool are_copied(std::span<const routing::ScopeId> scopes) const;

    void answered(std::span<const routing::ScopeId> scopes, routing::Side side, SteadyTime asked, SteadyTime answered);
    void ended(std::span<const routing::ScopeId> scopes, ReadResult result);
    void not_compared(NotCompared why);

    /// Nothing: no read of it was compared.
    std::optional<ReadReport> of(routing::ScopeId scope) const;
    void collect(metrics::MetricWriter& out) const;

  private:
    struct Figures {
        std::array<std::uint64_t, kReadResults.size()> results{};
        struct OfCluster {
            metrics::Histogram times;
            Pauses pauses;
        };
        std::array<OfCluster, 2> clusters;
    };
    template <class Note>
    void note(std::span<const routing::ScopeId> scopes, Note into);

    std::atomic<std::uint32_t> share_{0};
    mutable std::mutex mutex_;  // guards the rest
    std::set<routing::ScopeId> copied_;
    std::map<routing::ScopeId, Figures> scopes_;
    Figures all_;  ///< since the start: counters do not fall
    std::array<std::uint64_t, kNotComparedCount> not_compared_{};
};

}  // namespace penumbra::proxy
