// What operators did, and what was refused them: src/admin/openapi.json.
#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/json.h"
#include "admin/documents/listing.h"
#include "admin/documents/report_json.h"
#include "admin/handlers/api.h"

namespace penumbra::admin {

Task<Result<http::Response>> Api::audit(Call call) {
    constexpr std::size_t kLatest = 1000;
    const auto migration = call.migration();
    const auto unknown = migration ? UnknownParameter::ignored : UnknownParameter::refused;
    CO_TRY(const auto listing, Listing::parse(call.query, {"migration", "command", "outcome", "by"}, "", unknown));
    auto reading = migration ? coordinator_.audit(*migration, kLatest) : coordinator_.audit(kLatest);
    AWAIT_VALUE(const auto entries, std::move(reading));
    boost::json::array all;
    for (const auto& entry : entries) all.push_back(to_json(entry));
    co_return http::json_response(listing.page("audit", std::move(all)));
}

Task<Result<http::Response>> Api::show_report(Call call) {
    CO_TRY(const auto migration, coordinator_.find(call.name()));
    if (migration.phase != routing::Phase::target_only) {
        co_return fail(Errc::conflict, fmt::format("{0} is in {1}; it has a report after `penumbra complete {0}`",
                                                   migration.name, routing::to_string(migration.phase)));
    }
    AWAIT_VALUE(auto entries, coordinator_.audit_concerning(migration.name));
    co_return http::json_response(report_json(migration, std::move(entries)));
}

}  // namespace penumbra::admin
