#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "base/clock.h"
#include "control/model/health.h"
#include "http/message.h"

/// GET /v1/overview. Its size does not grow with the number of migrations, so a browser can ask for it each second.
namespace penumbra::admin {

/// Valid until the next co_await.
struct RatedMigration {
    const control::Migration* migration = nullptr;
    control::Health health;
};

/// The filter, order and page that a request asks for.
struct OverviewQuery {
    enum class Sort : std::uint8_t { severity, name, phase, pending, errors };

    std::vector<std::string> words;
    std::optional<std::string> name;
    std::optional<routing::Phase> phase;
    std::optional<control::Severity> severity;
    std::optional<bool> has_failed_over;
    std::optional<std::uint64_t> rollout;  ///< the caller applies it
    Sort sort = Sort::severity;
    bool wants_names = false;
    std::size_t offset = 0;
    std::size_t limit = 50;

    static Result<OverviewQuery> parse(const http::Query& query);

    /// All that match, in order.
    std::vector<const RatedMigration*> select(const std::vector<RatedMigration>& all) const;
    /// A few of the tenants. Those that contain a word of the search come first.
    std::vector<std::string> sample_of(const std::vector<std::string>& tenants) const;
};

/// The growth of a counter in the last minute, from the readings that it is given.
class RecentGrowth {
  public:
    /// Empty if the last minute has no earlier reading.
    std::optional<std::uint64_t> read(SteadyTime now, std::uint64_t counter);

  private:
    std::deque<std::pair<SteadyTime, std::uint64_t>> readings_;  ///< at most one a second, oldest first
};

/// The answer to an operator's first question: which cluster serves the tenants, and what is exposed. `rest` is the
/// phase of the rows outside migrations, if there can be any.
boost::json::object serving_json(const std::vector<RatedMigration>& all, std::optional<routing::Phase> rest,
                                 const std::array<control::ClusterState, 2>& clusters);
/// The number of migrations for each phase and severity.
boost::json::array counts_json(const std::vector<RatedMigration>& all);
/// The migrations with the most client errors. `total` counts the errors of all clients.
boost::json::object errors_json(const std::vector<RatedMigration>& all, std::optional<std::uint64_t> total);

}  // namespace penumbra::admin
