// What operators did, and what was refused them: src/admin/openapi.json.
#include <boost/json.hpp>

#include "admin/documents/json.h"
#include "admin/documents/listing.h"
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

}  // namespace penumbra::admin
