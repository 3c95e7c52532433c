#include "control/tenants/tenant_discovery.h"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "control/model/refusals.h"

namespace penumbra::control {

Task<Result<DiscoveryReport>> TenantDiscovery::discover(DiscoveryOrder order) {
    const auto turn = co_await turns_.take(4);
    if (!turn) co_return too_many();
    auto& source = surroundings_.source;
    if (!source.is_up()) co_return fail(Errc::unavailable, "the source is down, so its tenants cannot be listed");
    if (order.restarts || !census_) {
        AWAIT_OK(source.see_schema(Deadline::in(Shard::here().clock(), options_.look_timeout)));
        TenantCensus::Input input;
        input.cluster = &source;
        input.budget = surroundings_.budget;
        input.router = routes_.router();
        input.schema = source.schema();
        input.tables = tenant_tables(*input.schema, routing::Scope(), options_.tenant_column);
        if (order.lists_all_keys) input.max_keys = std::numeric_limits<std::uint64_t>::max();
        census_.emplace(std::move(input));
    }
    co_await census_->advance(Deadline::in(Shard::here().clock(), Seconds(3)));
    const auto rates = co_await surroundings_.data_plane.tenant_rates();
    co_return report(rates);
}

DiscoveryReport TenantDiscovery::report(const proxy::TenantRates& rates) const {
    DiscoveryReport found;
    const auto& tables = census_->input().tables;
    found.tables = tables.size();
    found.tables_done = census_->finished().size();
    for (std::size_t i = 0; i < found.tables_done; ++i) {
        const auto& result = census_->finished()[i];
        const auto name = tables[i].table->cql_name();
        if (!result.error.empty()) {
            found.notes.push_back(fmt::format("{} cannot be read: {}", name, result.error));
        } else if (result.listed_share < 1) {
            found.notes.push_back(fmt::format("{}: {:.2g} % of its keys were listed; --all-keys lists all", name,
                                              100 * result.listed_share));
        }
    }
    for (const auto& [name, size] : census_->tenants()) {
        found.tenants.push_back({name, size});
        auto& tenant = found.tenants.back();
        for (const auto& value : size.values) {
            const auto rate = rates.find(proxy::tenant_hash(value));
            if (rate != rates.end()) tenant.requests_per_second += rate->second;
        }
        // The default scope has the lowest id, and comes last.
        for (auto scope = size.scopes.rbegin(); scope != size.scopes.rend(); ++scope) {
            const auto migration = book_.all().find(*scope);
            if (migration == book_.all().end()) {
                tenant.owners.push_back({"", options_.default_phase});
            } else {
                tenant.owners.push_back({migration->second.name, migration->second.phase});
            }
        }
    }
    std::stable_sort(found.tenants.begin(), found.tenants.end(),
                     [](const auto& a, const auto& b) { return a.size.bytes > b.size.bytes; });
    if (census_->is_done()) add_tenants_without_rows(found);
    return found;
}

void TenantDiscovery::add_tenants_without_rows(DiscoveryReport& found) const {
    std::size_t searches_left = 10;  // each compares a name with all others
    const TenantSpellings spellings(census_->input().tables);
    std::vector<std::string> names;
    for (const auto& [name, size] : census_->tenants()) names.push_back(name);
    const auto has_rows = [this](const std::string& name) { return census_->tenants().contains(name); };
    for (const auto& [id, migration] : book_.all()) {
        for (const auto& name : migration.scope.tenants) {
            if (std::ranges::any_of(spellings.of(name), has_rows)) continue;
            found.tenants.push_back({name});
            found.tenants.back().owners.push_back({migration.name, migration.phase});
            // A complete tenant may have been cleaned up.
            if (migration.phase == routing::Phase::target_only || searches_left == 0) continue;
            --searches_left;
            found.tenants.back().nearest = nearest_tenant(name, names);
        }
    }
}

}  // namespace penumbra::control
