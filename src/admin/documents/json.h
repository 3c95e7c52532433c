#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/array.hpp>
#include <boost/json/fwd.hpp>
#include <boost/json/object.hpp>
#include <boost/json/value.hpp>

#include "control/coordinator.h"
#include "http/problem.h"
#include "metrics/cells.h"

/// The objects of src/admin/openapi.json.
namespace penumbra::admin {

boost::json::array to_json(const std::vector<control::Obstacle>& obstacles);
boost::json::object to_json(const control::Migration& migration, const journal::Owed& owed, std::int64_t now);
boost::json::object to_json(const control::JobView& job);
boost::json::object to_json(const control::Health& health, const control::Migration& migration);
boost::json::object to_json(const control::ChangeReport& report);
boost::json::object to_json(const control::FinishReport& report);
boost::json::array to_json(const std::vector<control::Remaining>& left);
boost::json::object to_json(const control::FailoverOutlook& outlook, routing::Side to);
boost::json::object to_json(const control::UnsafeFailover& failover);
boost::json::object to_json(const control::AuditEntry& entry);
boost::json::object to_json(const control::ClusterStatus& cluster);
/// The answer to a dry run: the members that the command would answer with, and a sentence for people.
boost::json::object preview_json(boost::json::object outcome, bool is_allowed, const std::string& summary);
/// Null where nothing was recorded.
boost::json::value latency_json(const metrics::HistogramSnapshot& answers);

boost::json::object to_json(const cluster::OtherClients& clients, const std::vector<std::string>& expected);

/// The copy or verify that failed last and has not been done again: {"kind", "error"}, or null.
boost::json::value failure_of(const control::Migration& migration);

/// Seconds since then; 0 for 0, which is "never".
double seconds_since(std::int64_t wall_micros, std::int64_t now);

/// Null for an empty text.
boost::json::value text_or_null(std::string_view text);

/// The members of a request's body. Reading marks a member as known; finish() refuses what nobody read, with its name,
/// so that a misspelt "dry_run" is an error and not a switch.
class Body {
  public:
    /// An empty body is an empty object.
    static Result<Body> parse(std::string_view text);

    bool has(std::string_view name) const { return members_.contains({name.data(), name.size()}); }
    /// The same, but a null does not count.
    bool has_value(std::string_view name) const { return has(name) && !members_.at(name).is_null(); }
    std::vector<std::string> names() const;
    Result<std::optional<std::string>> text(std::string_view name);
    Result<std::string> text_or_empty(std::string_view name);
    /// The member "reason", of a limited length.
    Result<std::string> reason();
    Result<bool> boolean(std::string_view name);
    Result<std::vector<std::string>> texts(std::string_view name);
    Result<std::vector<std::uint64_t>> numbers(std::string_view name);
    Result<std::optional<std::uint64_t>> number(std::string_view name);
    Result<Body> object(std::string_view name);
    Status finish() const;

  private:
    explicit Body(boost::json::object members) : members_(std::move(members)) {}
    /// Empty if the member is missing or null. `expected` names T in the error.
    template <class T>
    Result<std::optional<T>> take(std::string_view name, std::string_view expected);

    boost::json::object members_;
    std::vector<std::string> known_;
};

}  // namespace penumbra::admin
