#pragma once

#include <array>
#include <deque>
#include <mutex>

#include "cql/protocol/error_message.h"
#include "metrics/exposition.h"
#include "routing/phase.h"

namespace penumbra::proxy {

enum class Operation : std::uint8_t {
    read,
    write,
    other,  ///< PREPARE, USE, schema changes, TRUNCATE, roles, the proxy's own system tables
};
std::string_view to_string(Operation operation);

/// What clients got from us: how long their requests took, and which errors they were told. Each shard writes cells of
/// its own, made beforehand; they outlive the shards, so that collect() is for any thread at any time.
class Served {
  public:
    class OfShard {
      public:
        /// From the request's arrival to its answer. Requests that are refused before they have a route are not in it.
        void answered(Operation operation, routing::Phase phase, Nanos took) {
            times_[static_cast<std::size_t>(operation)][static_cast<std::size_t>(phase)].record(took);
        }
        void error(cql::ErrorCode code);
        /// By a change of phase, or for rows of its partition.
        void held(Nanos waited) { holds_.record(waited); }
        /// The leader of the fleet has answered it.
        void forwarded() { forwarded_.add(); }

      private:
        friend class Served;
        std::array<std::array<metrics::Histogram, routing::kPhases.size()>, 3> times_;
        std::array<metrics::Counter, 32> errors_;  ///< by place in the list of codes; the last one: unknown codes
        metrics::Histogram holds_;
        metrics::Counter forwarded_;
    };

    OfShard& add_shard();
    void collect(metrics::MetricWriter& out) const;

  private:
    mutable std::mutex mutex_;  // of the list: shards do not take it when they count
    std::deque<OfShard> shards_;
};

}  // namespace penumbra::proxy
