#include <cmath>

#include <boost/json.hpp>

#include "admin/documents/json.h"
#include "admin/handlers/api.h"

namespace penumbra::admin {

namespace {

boost::json::object discovered_json(const control::DiscoveredTenant& tenant) {
    boost::json::array owners;
    for (const auto& owner : tenant.owners) {
        owners.push_back(boost::json::object{{"migration", text_or_null(owner.migration)},
                                             {"phase", routing::to_string(owner.phase)}});
    }
    const auto whole = [](double estimate) { return static_cast<std::uint64_t>(std::llround(estimate)); };
    return {{"tenant", tenant.name},
            {"tables", tenant.size.tables},
            {"partitions", whole(tenant.size.partitions)},
            {"rows", whole(tenant.size.rows)},
            {"bytes", whole(tenant.size.bytes)},
            {"lower_bound", tenant.size.is_lower_bound},
            {"requests_per_second", tenant.requests_per_second},
            {"migration", text_or_null(tenant.owners.front().migration)},
            {"phase", routing::to_string(tenant.owners.front().phase)},
            {"owners", std::move(owners)},
            {"nearest", text_or_null(tenant.nearest)}};
}

}  // namespace

Task<Result<http::Response>> Api::discover_tenants(Call call) {
    control::DiscoveryOrder order;
    order.restarts = true;
    for (const auto& [name, value] : call.query) {
        if ((name != "resume" && name != "all_keys") || (value != "true" && value != "false"))
            co_return fail(Errc::invalid_argument, "the parameters are `resume` and `all_keys`, each true or false");
        if (name == "resume") order.restarts = value == "false";
        if (name == "all_keys") order.lists_all_keys = value == "true";
    }
    AWAIT_VALUE(const auto report, coordinator_.discovery().discover(order));
    boost::json::object out;
    out["done"] = report.tables_done == report.tables;
    out["tables"] = report.tables;
    out["tables_done"] = report.tables_done;
    out["notes"] = boost::json::array(report.notes.begin(), report.notes.end());
    auto& tenants = out["tenants"].emplace_array();
    for (const auto& tenant : report.tenants) tenants.push_back(discovered_json(tenant));
    co_return http::json_response(out);
}

}  // namespace penumbra::admin
