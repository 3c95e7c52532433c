#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <boost/json.hpp>

#include "base/clock.h"

/// What must not happen while a wave of migrations is watched. Pure.
namespace penumbra::cli {

/// ERROR answers that applications got, by code.
using ErrorCounts = std::map<std::string, std::uint64_t>;
/// Of /metrics.
ErrorCounts errors_in(std::string_view metrics);

/// Tells errors that speak against a wave from those that applications cause themselves, all the time. A failure of a
/// cluster always counts. A refusal, such as a syntax error, does where there was none of its kind before the run.
class ErrorWatch {
  public:
    explicit ErrorWatch(ErrorCounts before_run) : before_run_(std::move(before_run)) {}
    void begin(ErrorCounts now) { at_start_ = std::move(now); }
    /// "3 × write_timeout, 1 × unavailable"; nothing while there are no more than `allowed`.
    std::optional<std::string> seen(const ErrorCounts& now, std::uint64_t allowed) const;

  private:
    ErrorCounts before_run_, at_start_;
};

/// A gate that was open and closes. What opens again by itself has time for that.
class GateWatch {
  public:
    GateWatch(Nanos confirm, Nanos patience) : confirm_(confirm), patience_(patience) {}
    /// `change`: the dry run of a change of phase. The gate's name and detail once one has been closed for too long.
    std::optional<std::string> look(const std::string& migration, const boost::json::value& change, SteadyTime now);

  private:
    struct Seen {
        bool was_open = false;
        std::optional<SteadyTime> closed_since;
    };
    Nanos confirm_, patience_;
    std::map<std::pair<std::string, std::string>, Seen> gates_;  ///< by migration and gate
};

}  // namespace penumbra::cli
