// What an operator wants to know before anything moves.
#include <algorithm>

#include <boost/json.hpp>

#include "admin/documents/json.h"
#include "admin/handlers/api.h"

namespace penumbra::admin {

namespace json = boost::json;

Task<Result<http::Response>> Api::check() {
    auto looked = co_await coordinator_.preflight();
    CO_TRY(const auto findings, std::move(looked));
    json::array checks;
    for (const auto& finding : findings) {
        checks.push_back(json::object{{"check", as_json(finding.about)},
                                      {"verdict", as_json(control::to_string(finding.verdict))},
                                      {"detail", as_json(finding.detail)}});
    }
    const bool can_begin =
        std::ranges::find(findings, control::Verdict::problem, &control::Finding::verdict) == findings.end();
    co_return http::json_response(json::object{{"can_begin", can_begin}, {"checks", std::move(checks)}});
}

}  // namespace penumbra::admin
