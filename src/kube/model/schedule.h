#pragma once

#include <string>
#include <string_view>

namespace penumbra::kube {

/// What is wrong with a cron expression of ScyllaDB Manager, or nothing. Its grammar is that of robfig/cron, which
/// scylla-operator's webhook applies: five fields, or six with seconds first, or a word such as @weekly.
std::string cron_problem(std::string_view text);

/// Whether the IANA time zone database has this name, which the webhook looks up.
bool is_time_zone(std::string_view name);
/// The names of the database, for a suggestion.
std::string nearest_time_zone(std::string_view name);

/// Go's duration: 1h30m, 500ms, 1.5s.
bool is_duration(std::string_view text);

}  // namespace penumbra::kube
