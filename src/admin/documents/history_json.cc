#include "admin/documents/history_json.h"

#include <algorithm>
#include <cmath>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/listing.h"

namespace penumbra::admin {

Result<boost::json::object> history_json(const control::History& history, const http::Query& query,
                                         control::WallMicros now) {
    constexpr auto kLongest = static_cast<std::uint64_t>(control::History::kSpan.count());
    std::uint64_t seconds = kLongest;
    for (const auto& [parameter, text] : query) {
        if (parameter != "seconds")
            return fail(Errc::invalid_argument,
                        fmt::format("unknown parameter '{}'; valid parameter: seconds", parameter));
        TRY(seconds, parse_count(parameter, text));
    }
    const auto since = now - Micros(Seconds(std::min(seconds, kLongest))).count();
    const auto millis_or_null = [](const std::optional<Nanos>& took) {
        return took ? boost::json::value(std::chrono::duration<double, std::milli>(*took).count()) : nullptr;
    };
    boost::json::array samples, marks;
    for (const auto& one : history.samples()) {
        if (one.at < since) continue;
        samples.push_back(boost::json::object{{"at", control::to_iso(one.at)},
                                              {"requests", one.requests},
                                              {"errors", one.errors},
                                              {"pending", one.pending},
                                              {"job_rows", std::llround(one.job_rows)},
                                              {"source_p99_ms", millis_or_null(one.p99[0])},
                                              {"target_p99_ms", millis_or_null(one.p99[1])}});
    }
    for (const auto& one : history.marks()) {
        marks.push_back(boost::json::object{{"at", control::to_iso(one.at)},
                                            {"kind", control::to_string(one.kind)},
                                            {"cluster", routing::to_string(one.cluster)},
                                            {"migrations", one.migrations}});
    }
    return boost::json::object{{"now", control::to_iso(now)},
                               {"step_seconds", control::History::kStep.count()},
                               {"samples", std::move(samples)},
                               {"marks", std::move(marks)}};
}

}  // namespace penumbra::admin
