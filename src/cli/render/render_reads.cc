#include "cli/render/render_reads.h"

#include <array>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

/// What came of a read, and what to call it.
constexpr std::array<std::pair<const char*, const char*>, 7> kResults{{
    {"equal", "equal"},
    {"late", "equal once pending writes had arrived"},
    {"different", "with rows that differed and are resynced"},
    {"unlike", "with different results from equal rows"},
    {"refused", "refused by one cluster"},
    {"unanswered", "timed out"},
    {"undecided", "undecided"},
}};

std::string results_of(const boost::json::value& reads) {
    std::string out;
    for (const auto& [member, words] : kResults) {
        if (const auto times = count(reads, member))
            out += fmt::format("{}{} {}", out.empty() ? "" : ", ", grouped(times), words);
    }
    return out;
}

std::string speed_of(const boost::json::value& cluster) {
    auto out = fmt::format("p50 {:.1f} ms, p99 {:.1f} ms", number(cluster, "latency/p50_ms"),
                           number(cluster, "latency/p99_ms"));
    const auto pauses = count(cluster, "pauses");
    if (pauses == 0) return out + ", no pause over 100 ms";
    return out + fmt::format(", {} over 100 ms (longest {:.0f} ms)", counted(pauses, "pause"),
                             number(cluster, "longest_pause_ms"));
}

}  // namespace

void add_reads(Table& table, const boost::json::value& migration) {
    const auto* reads = find_object(migration, "reads");
    if (!reads) return;
    table.add({"reads compared", results_of(*reads)});
    for (const auto* side : {"source", "target"}) {
        const auto* cluster = find(*reads, side);
        if (cluster && find_object(*cluster, "latency"))
            table.add({fmt::format("  by the {}", side), speed_of(*cluster)});
    }
}

}  // namespace penumbra::cli
