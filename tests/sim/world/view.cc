#include "sim/world/view.h"

#include <algorithm>

#include <boost/algorithm/string/case_conv.hpp>

#include "cli/text/json_view.h"

namespace penumbra::sim::rounds {

namespace {

std::vector<routing::TablePattern> patterns_of(const boost::json::array& texts) {
    std::vector<routing::TablePattern> patterns;
    for (const auto& text : texts) patterns.push_back(routing::TablePattern::parse(cli::text(text, "")).value());
    return patterns;
}

MigrationView migration_of(const boost::json::value& json) {
    MigrationView migration;
    migration.name = cli::text(json, "name");
    for (const auto& tenant : cli::list(json, "tenants"))
        migration.tenants.push_back(boost::to_lower_copy(cli::text(tenant, "")));
    for (const auto& tenant : cli::list(json, "left_out_tenants"))
        migration.left_out_tenants.push_back(boost::to_lower_copy(cli::text(tenant, "")));
    migration.allowed = patterns_of(cli::list(json, "tables/allow"));
    migration.denied = patterns_of(cli::list(json, "tables/deny"));
    migration.is_rest = cli::truth(json, "rest");
    migration.is_standby = cli::text(json, "purpose") == "standby";
    migration.phase = routing::parse_phase(cli::text(json, "phase")).value();
    migration.epoch = cli::count(json, "epoch");
    migration.shadow_since = cli::text_or_empty(json, "shadow_since");
    migration.sync = cli::text(json, "health/sync");
    if (const auto next = cli::text(json, "health/next_command"); next != "-") migration.next_command = next;
    migration.is_primary_suspect = cli::truth(json, "health/primary_suspect");
    for (const auto& obstacle : cli::list(json, "health/obstacles")) {
        if (cli::text(obstacle, "gate") == "ttls_known") migration.unknown_ttls = cli::text(obstacle, "detail");
        if (cli::text(obstacle, "gate") == "lifetimes_over")
            migration.unknown_lifetimes = cli::text(obstacle, "detail");
    }
    for (const auto& note : cli::list(json, "health/notes")) migration.unknown_lifetimes += cli::text(note, "");
    migration.overdue_expiry = cli::text_or_empty(json, "health/overdue_expiry");
    migration.is_served = cli::truth(json, "health/served");
    migration.pending = cli::count(json, "owed");
    migration.rejected = cli::count(json, "set_aside");
    migration.at_risk_listed = cli::count(json, "health/at_risk_listed");
    migration.has_switched = cli::text(json, "last_switch/to") != "-";
    migration.has_job = cli::text(json, "job/state") == "running";
    migration.is_job_paused = cli::truth(json, "job/paused");
    migration.is_copied = cli::text(json, "copy/state") == "done" && cli::text(json, "copy/outdated") == "-";
    migration.has_unfinished_verify = cli::text(json, "verify/state") == "failed";
    return migration;
}

DifferenceView difference_of(const boost::json::value& json) {
    constexpr std::string_view kId = ", id=";
    DifferenceView difference{cli::text(json, "table"), cli::text(json, "key"), std::nullopt, serialize(json)};
    difference.is_newer_on_shadow = cli::truth(json, "newer_on_shadow");
    if (const auto at = difference.key.find(kId); at != std::string::npos && cli::text(json, "column") == "-")
        difference.whole_row = std::stoi(difference.key.substr(at + kId.size()));
    return difference;
}

}  // namespace

std::optional<JobView> JobView::fetch(Deployment& deployment, std::uint64_t id) {
    const auto json = deployment.get("/v1/jobs/" + std::to_string(id));
    if (!json) return std::nullopt;
    JobView job{cli::text(*json, "migration"), cli::text(*json, "kind"), cli::text(*json, "state") == "running"};
    for (const auto& sample : cli::list(*json, "result/samples")) job.differences.push_back(difference_of(sample));
    return job;
}

std::optional<std::uint64_t> JobView::last_id(Deployment& deployment) {
    const auto newest = deployment.get("/v1/jobs?limit=1");
    if (!newest) return std::nullopt;
    const auto& jobs = cli::list(*newest, "jobs");
    return jobs.empty() ? 0 : cli::count(jobs.front(), "id");
}

bool MigrationView::names_table(std::string_view keyspace, std::string_view table) const {
    const auto matches = [&](const routing::TablePattern& pattern) { return pattern.matches(keyspace, table); };
    return std::ranges::any_of(allowed, matches) && std::ranges::none_of(denied, matches);
}

std::optional<View> View::fetch(Deployment& deployment) {
    const auto overview = deployment.get("/v1/overview");
    if (!overview) return std::nullopt;
    View view;
    for (const auto& migration : cli::list(*overview, "migrations")) view.migrations.push_back(migration_of(migration));
    // The names are numbered in the order of creation.
    std::ranges::sort(view.migrations, {}, [](const auto& one) { return std::pair(one.name.size(), one.name); });
    // The name that a rollout gives to the rest has no number, and the older of two rests owns their common tables.
    if (std::ranges::count(view.migrations, true, &MigrationView::is_rest) > 1) {
        const auto by_age = deployment.get("/v1/migrations");
        if (!by_age) return std::nullopt;
        Words names;
        for (const auto& migration : cli::list(*by_age, "migrations")) names.push_back(cli::text(migration, "name"));
        std::ranges::sort(view.migrations, {}, [&](const auto& one) { return std::ranges::find(names, one.name); });
    }
    for (const auto& rollout : cli::list(*overview, "rollouts"))
        view.rollouts.push_back({cli::text(rollout, "id"), cli::text(rollout, "state")});
    view.cluster_states = {cli::text(*overview, "status/clusters/source/state"),
                           cli::text(*overview, "status/clusters/target/state")};
    const auto leader = cli::text(*overview, "status/fleet/leader");
    view.leader = leader.substr(0, leader.find(':'));
    view.term = cli::count(*overview, "status/fleet/term");
    view.pending = cli::count(*overview, "status/journal/owed");
    view.rejected = cli::count(*overview, "status/journal/set_aside");
    const std::chrono::duration<double> age(cli::number(*overview, "status/journal/oldest_owed_seconds"));
    view.oldest_pending = std::chrono::duration_cast<Nanos>(age);
    return view;
}

bool View::has_running_rollout() const {
    return std::ranges::find(rollouts, "running", &RolloutView::state) != rollouts.end();
}

const MigrationView* View::find(std::string_view name) const {
    const auto found = std::ranges::find(migrations, name, &MigrationView::name);
    return found == migrations.end() ? nullptr : &*found;
}

const MigrationView* View::owner_of(std::string_view keyspace, std::string_view table, std::string_view tenant) const {
    const auto rank = [tenant](const MigrationView& one) {
        if (!one.tenants.empty()) return one.phase == routing::Phase::target_only ? 1 : 3;
        if (one.is_rest) return 4;
        return std::ranges::count(one.left_out_tenants, tenant) > 0 ? 2 : 0;
    };
    const MigrationView* owner = nullptr;
    for (const auto& migration : migrations) {
        const bool has_tenant = migration.tenants.empty() || std::ranges::count(migration.tenants, tenant) > 0;
        if (has_tenant && migration.names_table(keyspace, table) && (!owner || rank(migration) < rank(*owner)))
            owner = &migration;
    }
    return owner;
}

}  // namespace penumbra::sim::rounds
