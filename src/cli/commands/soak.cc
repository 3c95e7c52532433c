#include "cli/commands/soak.h"

#include <algorithm>
#include <array>
#include <charconv>

#include <fmt/format.h>

#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

constexpr std::string_view kErrors = "penumbra_errors_total{code=\"";

/// The cluster or Penumbra could not do what was asked.
constexpr std::array<std::string_view, 11> kFailures = {
    "server_error", "unavailable",  "overloaded",    "is_bootstrapping",  "truncate_error",   "write_timeout",
    "read_timeout", "read_failure", "write_failure", "cdc_write_failure", "cas_write_unknown"};
/// Drivers cause these as a part of normal life: while they negotiate a version, and after a node forgot a statement.
constexpr std::array<std::string_view, 2> kNormal = {"protocol_error", "unprepared"};

std::uint64_t in(const ErrorCounts& counts, const std::string& code) {
    const auto found = counts.find(code);
    return found == counts.end() ? 0 : found->second;
}

}  // namespace

ErrorCounts errors_in(std::string_view metrics) {
    ErrorCounts counts;
    for (auto at = metrics.find(kErrors); at != std::string_view::npos; at = metrics.find(kErrors, at + 1)) {
        const auto code = at + kErrors.size();
        const auto end = metrics.find("\"} ", code);
        if (end == std::string_view::npos) break;
        double value = 0;
        const auto* digits = metrics.data() + end + 3;
        if (std::from_chars(digits, metrics.data() + metrics.size(), value).ec != std::errc()) continue;
        counts[std::string(metrics.substr(code, end - code))] = static_cast<std::uint64_t>(value);
    }
    return counts;
}

std::optional<std::string> ErrorWatch::seen(const ErrorCounts& now, std::uint64_t allowed) const {
    std::uint64_t sum = 0;
    std::string said;
    for (const auto& [code, count] : now) {
        if (std::ranges::find(kNormal, code) != kNormal.end()) continue;
        if (std::ranges::find(kFailures, code) == kFailures.end() && in(before_run_, code) > 0) continue;
        // After a restart of the server it counts from nothing.
        const auto before = in(at_start_, code);
        const auto fresh = count >= before ? count - before : count;
        if (fresh == 0) continue;
        sum += fresh;
        said += fmt::format("{}{} x {}", said.empty() ? "" : ", ", fresh, code);
    }
    return sum > allowed ? std::optional(said) : std::nullopt;
}

std::optional<std::string> GateWatch::look(const std::string& migration, const boost::json::value& change,
                                           SteadyTime now) {
    for (const auto& gate : list(change, "gates")) {
        const auto name = text(gate, "gate");
        if (name == "no_job_running") continue;  // an operator may well verify meanwhile
        auto& seen = gates_[{migration, name}];
        if (truth(gate, "passed")) {
            seen = {true, std::nullopt};
            continue;
        }
        if (!seen.was_open) continue;  // it was closed from the start: a later step opens it
        if (!seen.closed_since) seen.closed_since = now;
        const auto patience = name == "journal_drained" ? patience_ : confirm_;
        if (now - *seen.closed_since >= patience) return fmt::format("{}: {}", name, text(gate, "detail"));
    }
    return std::nullopt;
}

}  // namespace penumbra::cli
