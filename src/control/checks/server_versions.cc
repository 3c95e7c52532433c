#include "control/checks/server_versions.h"

#include <algorithm>
#include <array>
#include <set>
#include <span>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/topology.h"

namespace penumbra::control {

namespace {

/// A release line is what two numbers name: all 4.1.x speak the same CQL.
struct KnownLines {
    std::string_view product;
    std::string_view oldest, newest;  ///< that the code was written for; no newest: all later ones
    std::span<const std::string_view> tested;
};

constexpr std::array<std::string_view, 2> kTestedCassandra = {"4.1", "5.0"};
constexpr std::array<std::string_view, 2> kTestedScylla = {"5.2", "2026.2"};
constexpr KnownLines kCassandra{"Cassandra", "3.11", "5.0", kTestedCassandra};
constexpr std::array<std::string_view, 4> kTestedSources = {"3.0", "3.11", "4.1", "5.0"};
constexpr KnownLines kCassandraSource{"Cassandra", "3.0", "5.0", kTestedSources};
constexpr KnownLines kScylla{"ScyllaDB", "5.2", "", kTestedScylla};
/// ScyllaDB Enterprise counted by years from the start; this one is made of 5.2.
constexpr std::string_view kFirstEnterprise = "2018.1", kOldestEnterprise = "2023.1";

std::string line_of(const std::string& version) {
    const auto first = version.find('.');
    if (first == std::string::npos) return version;
    return version.substr(0, version.find_first_not_of("0123456789", first + 1));
}

bool is_older(const KnownLines& known, const std::string& line) {
    const bool by_year = !cluster::version_less(line, std::string(kFirstEnterprise));
    return cluster::version_less(line, std::string(by_year ? kOldestEnterprise : known.oldest));
}

}  // namespace

Finding about_versions(std::string about, bool is_scylla, const std::vector<std::string>& versions) {
    const auto& known = is_scylla ? kScylla : about == "source_version" ? kCassandraSource : kCassandra;
    if (versions.empty()) {
        return {
            std::move(about), Verdict::advice,
            fmt::format("no node reports its {} version; Penumbra supports {} and later", known.product, known.oldest)};
    }
    const auto all = fmt::format("{} {}", known.product, fmt::join(versions, ", "));
    std::set<std::string> lines;
    for (const auto& version : versions) lines.insert(line_of(version));
    if (lines.size() > 1) {
        return {std::move(about), Verdict::problem,
                all +
                    " in one cluster: a schema change may not reach all nodes, and the same query may return different "
                    "results. Finish the upgrade first"};
    }
    const auto& line = *lines.begin();
    const auto tested = fmt::format("{}", fmt::join(known.tested, known.tested.size() > 2 ? ", " : " and "));
    if (is_older(known, line)) {
        return {std::move(about), Verdict::advice,
                fmt::format("{} is older than {}, the oldest supported version: it may reject statements of a copy or "
                            "a schema change. Upgrade it, or try a test keyspace first",
                            all, known.oldest)};
    }
    if (!known.newest.empty() && cluster::version_less(std::string(known.newest), line)) {
        return {std::move(about), Verdict::advice,
                fmt::format("{} is newer than {}, the newest version that Penumbra knows: its new types and options "
                            "are sent untranslated, and the other cluster may reject them. Try a test keyspace first",
                            all, known.newest)};
    }
    if (std::ranges::find(known.tested, line) == known.tested.end()) {
        return {std::move(about), Verdict::advice,
                fmt::format("{} is supported but not tested (tested: {})", all, tested)};
    }
    return {std::move(about), Verdict::good, all + ", which Penumbra is tested with"};
}

}  // namespace penumbra::control
