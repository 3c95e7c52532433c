#include "admin/documents/overview.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <sstream>
#include <utility>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/json.h"
#include "admin/documents/listing.h"
#include "base/plural.h"
#include "control/store/rows.h"

namespace penumbra::admin {

namespace {

using Sort = OverviewQuery::Sort;

constexpr std::size_t kLargestPage = 500;
constexpr std::size_t kSampledTenants = 5;
constexpr std::size_t kWorstMigrations = 10;

// In the order of their enumerators.
constexpr std::array<std::string_view, 5> kSeverityNames{"down", "trouble", "busy", "ok", "done"};
constexpr std::array<std::string_view, 5> kSortNames{"severity", "name", "phase", "pending", "errors"};
constexpr std::array<std::string_view, 2> kBooleanNames{"false", "true"};

template <class Value, std::size_t N>
Result<Value> parse_choice(std::string_view parameter, std::string_view text,
                           const std::array<std::string_view, N>& names) {
    const auto found = std::ranges::find(names, text);
    if (found == names.end())
        return fail(Errc::invalid_argument, fmt::format("?{}= must be one of {}", parameter, fmt::join(names, ", ")));
    return static_cast<Value>(found - names.begin());
}

/// Ignores the case of ASCII letters.
bool contains_word(std::string_view text, std::string_view word) {
    const auto is_same = [](unsigned char a, unsigned char b) { return std::tolower(a) == std::tolower(b); };
    return std::search(text.begin(), text.end(), word.begin(), word.end(), is_same) != text.end();
}

bool mentions(const RatedMigration& one, std::string_view word) {
    const auto& migration = *one.migration;
    const auto has_word = [word](std::string_view text) { return contains_word(text, word); };
    return has_word(migration.name) || has_word(routing::to_string(migration.phase)) ||
           has_word(routing::to_string(routing::primary_of(migration.phase))) ||
           has_word(control::to_string(one.health.sync)) || has_word(one.health.summary) ||
           has_word(one.health.next_action) || std::ranges::any_of(migration.scope.tenants, has_word) ||
           std::ranges::any_of(migration.scope.allow, has_word, &routing::TablePattern::text);
}

/// Smaller values come first.
std::int64_t rank_of(const RatedMigration& one, Sort sort) {
    switch (sort) {
        case Sort::severity:
            return static_cast<std::int64_t>(one.health.severity);
        case Sort::phase:
            return static_cast<std::int64_t>(one.migration->phase);
        case Sort::pending:
            return -static_cast<std::int64_t>(one.health.pending);
        case Sort::errors:
            return -static_cast<std::int64_t>(one.health.client_errors);
        case Sort::name:
            break;
    }
    return 0;
}

void sort_migrations(std::vector<const RatedMigration*>& some, Sort sort) {
    std::ranges::sort(some, {}, [sort](const RatedMigration* one) {
        return std::pair(rank_of(*one, sort), std::string_view(one->migration->name));
    });
}

/// How many migrations are in each condition.
struct Service {
    std::array<std::size_t, 2> served_by = {};  ///< by Side
    std::size_t unserved = 0;
    std::size_t without_shadow = 0;  ///< served, and the other cluster is away
    std::size_t unproven = 0;        ///< served, and the other cluster is up but may lack writes
    std::uint64_t at_risk = 0;
    std::vector<const control::Migration*> unsafe;  ///< those whose failover may have lost writes
    std::optional<control::WallMicros> failed_over_at;
};

Service service_of(const std::vector<RatedMigration>& all, const std::array<control::ClusterState, 2>& clusters) {
    Service service;
    for (const auto& [migration, health] : all) {
        const auto primary = routing::primary_of(migration->phase);
        service.at_risk += health.at_risk_listed;
        if (migration->unsafe_failover) service.unsafe.push_back(migration);
        service.failed_over_at = std::max(service.failed_over_at, migration->sync.failed_over_at);
        ++(health.is_served ? service.served_by[static_cast<std::size_t>(primary)] : service.unserved);
        if (!health.is_served || !routing::is_shadowed(migration->phase)) continue;
        if (clusters[static_cast<std::size_t>(routing::other(primary))] != control::ClusterState::up) {
            ++service.without_shadow;
        } else if (health.is_copied && !health.is_whole) {
            ++service.unproven;
        }
    }
    return service;
}

std::string servers_text(const Service& service, std::optional<routing::Side> rest, bool is_rest_served) {
    const auto [source, target] = service.served_by;
    const bool uses_source = source > 0 || (is_rest_served && rest == routing::Side::source);
    const bool uses_target = target > 0 || (is_rest_served && rest == routing::Side::target);
    if (!uses_source && !uses_target) return "no tenant is served";
    if (service.unserved == 0 && (!rest || is_rest_served) && uses_source != uses_target)
        return fmt::format("all tenants are served by the {}", uses_source ? "source" : "target");
    const auto share = [&](routing::Side side, std::size_t migrations) {
        const bool has_rest = is_rest_served && rest == side;
        return fmt::format("the {} serves {}{}{}", routing::to_string(side),
                           migrations > 0 ? plural(migrations, "migration") : "",
                           migrations > 0 && has_rest ? " and " : "", has_rest ? "the rest" : "");
    };
    return fmt::format("{}{}{}", uses_target ? share(routing::Side::target, target) : "",
                       uses_source && uses_target ? "; " : "", uses_source ? share(routing::Side::source, source) : "");
}

std::string exposure_text(const Service& service) {
    std::vector<std::string> parts;
    if (service.without_shadow > 0)
        parts.push_back(fmt::format("{} on one cluster only", plural(service.without_shadow, "migration")));
    if (service.unproven > 0)
        parts.push_back(fmt::format("{} with an unverified shadow", plural(service.unproven, "migration")));
    if (service.at_risk > 0) parts.push_back(fmt::format("{} at risk", plural(service.at_risk, "write")));
    if (const auto& unsafe = service.unsafe; !unsafe.empty()) {
        parts.push_back(fmt::format("{}{}: {}; see `penumbra at-risk list`", unsafe[0]->name,
                                    unsafe.size() > 1 ? fmt::format(" and {} more", unsafe.size() - 1) : "",
                                    control::describe(*unsafe[0]->unsafe_failover)));
    }
    return fmt::to_string(fmt::join(parts, "; "));
}

}  // namespace

boost::json::object serving_json(const std::vector<RatedMigration>& all, std::optional<routing::Phase> rest,
                                 const std::array<control::ClusterState, 2>& clusters) {
    const auto service = service_of(all, clusters);
    const auto rest_side = rest ? std::optional(routing::primary_of(*rest)) : std::nullopt;
    const bool is_rest_served =
        rest_side && clusters[static_cast<std::size_t>(*rest_side)] == control::ClusterState::up;
    auto summary = servers_text(service, rest_side, is_rest_served);
    boost::json::object out{{"summary", nullptr}, {"exposure", nullptr}, {"failed_over_at", nullptr}};
    if (service.failed_over_at) {
        const auto at = control::to_iso(*service.failed_over_at);
        out["failed_over_at"] = at;
        summary = fmt::format("failed over at {} UTC; {}", at.substr(at.find('T') + 1, 5), summary);
    }
    summary[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(summary[0])));
    out["summary"] = summary;
    if (const auto exposure = exposure_text(service); !exposure.empty()) out["exposure"] = exposure;
    return out;
}

Result<OverviewQuery> OverviewQuery::parse(const http::Query& query) {
    OverviewQuery out;
    for (const auto& [parameter, text] : query) {
        if (parameter == "q") {
            std::istringstream in(text);
            for (std::string word; in >> word;) out.words.push_back(word);
        } else if (parameter == "migration") {
            out.name = text;
        } else if (parameter == "phase") {
            TRY(out.phase, routing::parse_phase(text));
        } else if (parameter == "severity") {
            TRY(out.severity, parse_choice<control::Severity>(parameter, text, kSeverityNames));
        } else if (parameter == "rollout") {
            TRY(out.rollout, parse_count(parameter, text));
        } else if (parameter == "sort") {
            TRY(out.sort, parse_choice<Sort>(parameter, text, kSortNames));
        } else if (parameter == "names") {
            TRY(const int chosen, parse_choice<int>(parameter, text, kBooleanNames));
            out.wants_names = chosen != 0;
        } else if (parameter == "failed_over") {
            TRY(const int chosen, parse_choice<int>(parameter, text, kBooleanNames));
            out.has_failed_over = chosen != 0;
        } else if (parameter == "offset") {
            TRY(out.offset, parse_count(parameter, text));
        } else if (parameter == "limit") {
            TRY(out.limit, parse_count(parameter, text));
        } else {
            return fail(Errc::invalid_argument,
                        fmt::format("unknown parameter '{}'; valid parameters: q, migration, "
                                    "phase, severity, failed_over, rollout, sort, names, limit, offset",
                                    parameter));
        }
    }
    if (out.limit == 0 || out.limit > kLargestPage)
        return fail(Errc::invalid_argument, fmt::format("?limit= must be from 1 to {}", kLargestPage));
    return out;
}

std::vector<const RatedMigration*> OverviewQuery::select(const std::vector<RatedMigration>& all) const {
    std::vector<const RatedMigration*> found;
    for (const auto& one : all) {
        if (name && one.migration->name != *name) continue;
        if (phase && one.migration->phase != *phase) continue;
        if (severity && one.health.severity != *severity) continue;
        if (has_failed_over && one.migration->sync.failed_over_at.has_value() != *has_failed_over) continue;
        if (std::ranges::all_of(words, [&](const std::string& word) { return mentions(one, word); }))
            found.push_back(&one);
    }
    sort_migrations(found, sort);
    return found;
}

std::vector<std::string> OverviewQuery::sample_of(const std::vector<std::string>& tenants) const {
    std::vector<std::string> sample;
    for (const bool wants_match : {true, false}) {
        for (const auto& tenant : tenants) {
            if (sample.size() == kSampledTenants) break;
            const auto is_in_tenant = [&](const std::string& word) { return contains_word(tenant, word); };
            if (std::ranges::any_of(words, is_in_tenant) == wants_match) sample.push_back(tenant);
        }
    }
    return sample;
}

std::optional<std::uint64_t> RecentGrowth::read(SteadyTime now, std::uint64_t counter) {
    while (!readings_.empty() && now - readings_.front().first > Seconds(60)) readings_.pop_front();
    std::optional<std::uint64_t> growth;
    if (!readings_.empty()) growth = counter - std::min(counter, readings_.front().second);
    if (readings_.empty() || now - readings_.back().first >= Seconds(1)) readings_.emplace_back(now, counter);
    return growth;
}

boost::json::array counts_json(const std::vector<RatedMigration>& all) {
    std::map<std::pair<routing::Phase, control::Severity>, std::size_t> counts;
    for (const auto& one : all) ++counts[{one.migration->phase, one.health.severity}];
    boost::json::array out;
    for (const auto& [group, count] : counts) {
        out.push_back(boost::json::object{{"phase", routing::to_string(group.first)},
                                          {"severity", control::to_string(group.second)},
                                          {"migrations", count}});
    }
    return out;
}

boost::json::object errors_json(const std::vector<RatedMigration>& all, std::optional<std::uint64_t> total) {
    std::vector<const RatedMigration*> failing;
    for (const auto& one : all) {
        if (one.health.client_errors > 0) failing.push_back(&one);
    }
    boost::json::object out{{"total", nullptr}, {"migrations", failing.size()}};
    if (total) out["total"] = *total;
    sort_migrations(failing, Sort::errors);
    failing.resize(std::min(failing.size(), kWorstMigrations));
    auto& worst = out["worst"].emplace_array();
    for (const auto* one : failing) {
        worst.push_back(boost::json::object{{"name", one->migration->name},
                                            {"phase", routing::to_string(one->migration->phase)},
                                            {"client_errors", one->health.client_errors}});
    }
    return out;
}

}  // namespace penumbra::admin
