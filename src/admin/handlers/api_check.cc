// What an operator wants to know before anything moves.
#include <algorithm>

#include <boost/json.hpp>

#include "admin/documents/json.h"
#include "admin/handlers/api.h"
#include "control/model/unmeasured.h"

namespace penumbra::admin {

namespace json = boost::json;

Task<Result<http::Response>> Api::check(Call) {
    AWAIT_VALUE(const auto findings, coordinator_.preflight());
    json::array checks;
    for (const auto& finding : findings) {
        checks.push_back(json::object{
            {"check", finding.about}, {"verdict", control::to_string(finding.verdict)}, {"detail", finding.detail}});
        if (control::is_unmeasured(finding.detail)) checks.back().as_object()["measured"] = false;
    }
    const bool can_begin =
        std::ranges::find(findings, control::Verdict::problem, &control::Finding::verdict) == findings.end();
    const auto advice = std::ranges::count(findings, control::Verdict::advice, &control::Finding::verdict);
    const bool has_moved = coordinator_.options().default_phase == routing::Phase::target_only ||
                           coordinator_.book().has_moved_everything() ||
                           coordinator_.cluster_records()[static_cast<std::size_t>(routing::Side::source)].is_retired;
    const bool has_fault = std::ranges::any_of(findings, [](const control::Finding& one) {
        return one.verdict == control::Verdict::problem && !control::is_unmeasured(one.detail);
    });
    const auto* summary = has_fault    ? "Fix the problems first"
                          : !can_begin ? "Some checks could not be measured. Try again when the clusters answer in time"
                          : has_moved  ? "No problem was found. The source serves no tenant any more"
                          : advice > 0 ? "A migration can begin, but read the advice first"
                                       : "A migration can begin";
    co_return http::json_response(
        json::object{{"can_begin", can_begin}, {"summary", summary}, {"checks", std::move(checks)}});
}

}  // namespace penumbra::admin
