// What a rollout would read, and for how long.
#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "cli/render/render.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

std::string render_estimate(const boost::json::value& estimate) {
    constexpr std::size_t kUnknownShown = 5;
    const auto passes = list(estimate, "passes").size();
    if (passes == 0) return "Estimate: no copy or verify is due.\n";
    const auto& unknown = list(estimate, "unknown");
    const auto* roughly = unknown.empty() ? "about" : "at least";
    std::string size = "unknown", time = "unknown";
    if (has_number(estimate, "rows")) {
        size = fmt::format("{} {} and {} in {}", roughly, counted(count(estimate, "rows"), "row"),
                           binary_size(number(estimate, "bytes")), counted(count(estimate, "tables"), "table"));
        const auto hours = number(estimate, "hours");
        const bool is_assumed = truth(estimate, "rate_assumed");
        time = fmt::format("{} {:.1f} hours ({}) at {} {} a second", roughly, hours, duration(std::round(hours * 3600)),
                           is_assumed ? "an assumed" : "the limit of",
                           counted(static_cast<std::uint64_t>(std::ceil(number(estimate, "rows_per_second"))), "row"));
    }
    Table table({{""}, {""}});
    table.add({"size", size});
    table.add({"passes", fmt::format("{} ({}); `penumbra complete` takes one more", passes,
                                     joined_texts(estimate, "passes", ""))});
    table.add({"time", time});
    for (std::size_t i = 0; i < std::min(unknown.size(), kUnknownShown); ++i)
        table.add({"unknown", text(unknown[i], "")});
    if (unknown.size() > kUnknownShown) table.add({"unknown", counted(unknown.size() - kUnknownShown, "more table")});
    return "Estimate, from a sample of the source:\n" + table.str("  ");
}

}  // namespace penumbra::cli
