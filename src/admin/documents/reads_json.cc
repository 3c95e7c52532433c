#include "admin/documents/reads_json.h"

#include <chrono>

#include <boost/json.hpp>

#include "admin/documents/json.h"

namespace penumbra::admin {

namespace json = boost::json;

json::value reads_json(const std::optional<proxy::ReadReport>& report) {
    if (!report) return nullptr;
    json::object out{{"compared", report->all()}};
    for (const auto result : proxy::kReadResults) out[proxy::to_string(result)] = report->of(result);
    for (const auto side : {routing::Side::source, routing::Side::target}) {
        const auto& cluster = report->of(side);
        out[routing::to_string(side)] = json::object{
            {"latency", latency_json(cluster.times)},
            {"pauses", cluster.pauses},
            {"longest_pause_ms", std::chrono::duration<double, std::milli>(cluster.longest_pause).count()}};
    }
    return out;
}

}  // namespace penumbra::admin
