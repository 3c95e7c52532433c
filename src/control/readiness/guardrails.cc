#include "control/readiness/guardrails.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>

#include "control/model/replica_counts.h"
#include "control/readiness/verdict.h"
#include "cql/protocol/version.h"

namespace penumbra::control {

namespace {

using proxy::Measure;

struct Guardrail {
    std::string_view setting;
    Measure measure;
    std::string_view refused;  ///< a format for the amount
    bool spares_superusers = true;
};
constexpr auto kGuardrails = std::to_array<Guardrail>({
    {"read_consistency_levels_disallowed", Measure::read_level, "reads at {}"},
    {"write_consistency_levels_disallowed", Measure::write_level, "writes at {}"},
    {"page_size_fail_threshold", Measure::page_size, "pages of {} rows"},
    {"partition_keys_in_select_fail_threshold", Measure::partition_keys, "reads of {} partition keys"},
    {"in_select_cartesian_product_fail_threshold", Measure::partition_keys, "reads of {} partition keys"},
    {"in_select_cartesian_product_fail_threshold", Measure::clustering_keys, "reads of {} clustering keys"},
    {"max_partition_key_restrictions_per_query", Measure::partition_keys, "reads of {} partition keys", false},
    {"max_clustering_key_restrictions_per_query", Measure::clustering_keys, "reads of {} clustering keys", false},
    {"column_value_size_fail_threshold", Measure::value_bytes, "values of {} bytes"},
    {"collection_size_fail_threshold", Measure::collection_bytes, "collections of {} bytes"},
    {"items_per_collection_fail_threshold", Measure::collection_items, "collections of {} items"},
    {"allow_filtering_enabled", Measure::filtering, "reads with ALLOW FILTERING"},
    {"group_by_enabled", Measure::group_by, "reads with GROUP BY"},
    {"user_timestamps_enabled", Measure::own_timestamp, "writes with USING TIMESTAMP"},
    {"read_before_write_list_operations_enabled", Measure::list_read_before_write, "list changes by index or value"},
    {"non_partition_restricted_index_query_enabled", Measure::index_over_partitions,
     "searches without a partition key"},
});

std::string level_name(std::uint64_t level) {
    std::string name(cql::to_string(static_cast<cql::Consistency>(level)));
    for (auto& c : name) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    return name;
}

/// `list` is such as "[ANY, ONE]".
bool lists_word(std::string_view list, std::string_view word) {
    for (std::size_t at = 0; at < list.size();) {
        const auto end = std::min(list.find_first_of("[], \"", at), list.size());
        if (list.substr(at, end - at) == word) return true;
        at = end + 1;
    }
    return false;
}

bool refuses(const ServerSettings& settings, const Guardrail& guardrail, const proxy::Demand& demand) {
    if (guardrail.measure != demand.measure) return false;
    if (proxy::is_level(demand.measure)) {
        const auto levels = settings.find(guardrail.setting);
        return levels != settings.end() && lists_word(levels->second, level_name(demand.amount));
    }
    const auto bound = bound_of(settings, guardrail.setting);
    return bound && static_cast<double>(demand.amount) > bound->amount;
}

std::string describe_refusal(const ServerSettings& settings, const Guardrail& guardrail, const proxy::Demand& demand) {
    const auto amount = proxy::is_level(demand.measure) ? level_name(demand.amount) : std::to_string(demand.amount);
    return fmt::format("guardrail {} = {} refuses the {} that {} sends to {}.{}", guardrail.setting,
                       settings.find(guardrail.setting)->second, fmt::format(fmt::runtime(guardrail.refused), amount),
                       demand.user.empty() ? "the application" : demand.user, demand.table.first, demand.table.second);
}

/// The stem of the setting that a server's error is about. Empty for other errors.
std::string limit_name(std::string_view error) {
    constexpr std::string_view kPrefix = "Guardrail ";
    constexpr auto kPhrases = std::to_array<std::pair<std::string_view, std::string_view>>(
        {{"Batch too large", "batch_size"},
         {"partition key cartesian product", "max_partition_key_restrictions_per_query"},
         {"clustering key cartesian product", "max_clustering_key_restrictions_per_query"}});
    std::string name;
    if (const auto at = error.find(kPrefix); at != std::string_view::npos) {
        const auto rest = error.substr(at + kPrefix.size());
        name = rest.substr(0, rest.find(' '));
    }
    for (const auto& [phrase, setting] : kPhrases) {
        if (error.find(phrase) != std::string_view::npos) name = setting;
    }
    return name;
}

/// That setting with its value. Empty if the server does not show it.
ServerSettings limit_behind(std::string_view error, const ServerSettings& settings) {
    const auto name = limit_name(error);
    for (const auto* suffix : {"_enabled", "_fail_threshold", "_fail_threshold_in_kb", "_disallowed", ""}) {
        if (const auto found = settings.find(name + suffix); found != settings.end()) return {*found};
    }
    return {};
}

/// The settings that can make a server refuse a statement. Others, such as addresses, differ between its nodes.
ServerSettings switches_in(ServerSettings settings) {
    std::erase_if(settings, [](const auto& one) {
        return std::ranges::none_of(std::array{"enable", "fail_threshold", "disallowed", "restrict"},
                                    [&](const char* word) { return one.first.find(word) != std::string::npos; });
    });
    return settings;
}

/// Why the cluster refuses that level even with all nodes up. Empty if nothing shows that it does.
std::string why_unreachable(const ClusterProbe& cluster, const proxy::Demand& demand) {
    using cql::Consistency;
    const auto schema = cluster.schema();
    const auto& keyspace = demand.table.first;
    if (!proxy::is_level(demand.measure) || !schema || !schema->has_keyspace(keyspace)) return {};
    const auto level = static_cast<Consistency>(demand.amount);
    if (level == Consistency::each_quorum && demand.measure == Measure::read_level && schema->is_scylla())
        return "ScyllaDB has that level only for writes";
    const bool is_local =
        level == Consistency::local_one || level == Consistency::local_quorum || level == Consistency::local_serial;
    const int required = level == Consistency::three ? 3 : level == Consistency::two ? 2 : 0;
    if (!is_local && required == 0) return {};
    const auto counts = replica_counts(schema->keyspaces().at(keyspace));
    if (counts.empty()) return {};
    std::int64_t total = 0;
    for (const auto& one : counts) total += one.second;
    if (total < required) return fmt::format("its replication factor is {}", total);
    const auto local = cluster.local_datacenter();
    if (is_local && !local.empty() && !counts.contains(local) && !counts.contains("replication_factor"))
        return fmt::format("it has no replica in {}", local);
    return {};
}

}  // namespace

GateResult levels_gate(routing::Side side, const ClusterProbe& next, const ClusterProbe& current,
                       const std::vector<proxy::Demand>& demands) {
    std::vector<std::string> problems;
    for (const auto& demand : demands) {
        const auto why = why_unreachable(next, demand);
        if (why.empty() || !why_unreachable(current, demand).empty()) continue;
        problems.push_back(fmt::format("the {} refuses {} at {} in keyspace {}: {}", routing::to_string(side),
                                       demand.measure == Measure::read_level ? "reads" : "writes",
                                       level_name(demand.amount), demand.table.first, why));
    }
    return gate_with(MoveGate::statements_ready, std::move(problems),
                     "Change the replication or the application. A request counts until the setting usage-window has "
                     "passed",
                     {});
}

bool is_about_limit(std::string_view error) {
    return !limit_name(error).empty();
}

Task<Status> Guardrails::refresh(Deadline by) {
    const auto since = next_.since();
    if (read_at_ == since) co_return ok();
    AWAIT_VALUE(auto settings, next_.settings(by));
    const auto now = Shard::here().clock().now();
    const bool may_differ = settings.empty() ? now - version_at_ >= UserGate::kTrusted
                                             : settings != settings_ && switches_in(settings) != switches_in(settings_);
    if (read_at_ && may_differ) ++version_;
    if (!read_at_ || may_differ) version_at_ = now;
    settings_ = std::move(settings);
    read_at_ = since;
    std::erase_if(causes_, [now](const auto& one) { return now - one.second.judged_at > std::chrono::hours(24); });
    co_return ok();
}

bool Guardrails::is_lifted(const proxy::Incident& incident) {
    if (incident.kind != proxy::Incident::Kind::refused || incident.side != side_ || read_at_ < incident.seen_at)
        return false;
    const auto limit = limit_behind(incident.detail, settings_);
    if (limit.empty()) return false;
    const auto& [name, value] = *limit.begin();
    if (value.empty() || value == "true" || value == "null" || value == "-1" || value == "[]") return true;
    auto& cause = causes_[incident.key()];
    if (cause.limit.empty() || cause.refused_at != incident.seen_at) cause = {incident.seen_at, {}, limit};
    cause.judged_at = Shard::here().clock().now();
    const auto before = bound_of(cause.limit, name);
    const auto now = bound_of(limit, name);
    // The demands decide whether a changed list of levels still refuses anything.
    return before && now ? now->amount > before->amount : limit != cause.limit;
}

Task<std::vector<std::string>> Guardrails::refusals_of(const proxy::Usage::Snapshot* used, const UserGate* users,
                                                       Deadline by) {
    std::vector<std::pair<const Guardrail*, const proxy::Demand*>> refused;
    for (const auto& demand : used->demands) {
        for (const auto& guardrail : kGuardrails) {
            if (refuses(settings_, guardrail, demand)) refused.emplace_back(&guardrail, &demand);
        }
    }
    std::vector<std::string> problems;
    if (refused.empty()) co_return problems;
    const auto settings = settings_;  // another judgement may replace them meanwhile
    const auto own = co_await next_.look_up(next_.own_user(), by);
    const auto current = co_await current_.settings(by);
    const bool has_logins = !own || !own.value().is_accepted || own.value().rights;
    const bool is_own_ordinary = !own || !own.value().rights || !own.value().rights->is_superuser;
    const auto now = Shard::here().clock().now();
    for (const auto& [guardrail, demand] : refused) {
        const bool is_ordinary = has_logins && users->is_ordinary(used->users, demand->user).value_or(is_own_ordinary);
        if (guardrail->spares_superusers && !is_ordinary) continue;
        // What the current primary has come to refuse as well is no loss of the switch.
        if (current && refuses(current.value(), *guardrail, *demand) && now - demand->seen_at > UserGate::kActive)
            continue;
        problems.push_back(
            fmt::format("the {}'s {}", routing::to_string(side_), describe_refusal(settings, *guardrail, *demand)));
    }
    // Either answer may have excused these requests.
    for (const auto* error : {own ? nullptr : &own.error(), current ? nullptr : &current.error()}) {
        if (!problems.empty() && error != nullptr && may_answer_later(*error))
            problems = {without_answer("the guardrails", *error)};
    }
    co_return problems;
}

Task<GateResult> Guardrails::judge(proxy::Usage::Snapshot* used, const UserGate* users, Deadline by) {
    if (used->demands.empty() && used->incidents.empty()) co_return GateResult{MoveGate::statements_ready, true, {}};
    const auto refreshed = co_await refresh(by);
    if (!refreshed) {
        co_return GateResult{
            MoveGate::statements_ready, false,
            without_answer(fmt::format("the {}'s guardrails", routing::to_string(side_)), refreshed.error())};
    }
    std::erase_if(used->incidents, [this](const auto& incident) { return is_lifted(incident); });
    auto problems = co_await refusals_of(used, users, by);
    std::string unchecked;
    if (settings_.empty() && !used->users.empty()) {
        unchecked =
            fmt::format("its guardrails were not checked, because {} cannot read its settings", next_.own_user());
    }
    co_return gate_with(MoveGate::statements_ready, std::move(problems),
                        "Change the guardrail or the application. A request counts until the setting usage-window has "
                        "passed",
                        std::move(unchecked));
}

}  // namespace penumbra::control
