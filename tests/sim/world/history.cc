#include "sim/world/history.h"

#include <algorithm>

#include <boost/algorithm/string/trim_all.hpp>
#include <fmt/format.h>

#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

void History::note(std::string line, std::string subject) {
    if (!violation_) entries_.push_back({elapsed(), std::move(line), std::move(subject)});
}

void History::violate(Violation violation) {
    if (violation_) return;
    records_.push_back({violation, runbook_of(violation.subject)});
    violation_ = std::move(violation);
}

void History::report(Violation violation) {
    const auto has_kind = [&](const Record& record) { return record.violation.kind == violation.kind; };
    if (violation_ || std::ranges::any_of(records_, has_kind)) return;
    auto runbook = runbook_of(violation.subject);
    records_.push_back({std::move(violation), std::move(runbook)});
}

std::vector<std::string> History::runbook_of(std::string_view wanted) const {
    std::vector<std::string> lines;
    for (const auto& [at, line, subject] : entries_) {
        if (!subject.empty() && subject != wanted) continue;
        const auto seconds = std::chrono::duration<double>(at).count();
        lines.push_back(fmt::format("{:8.3f} s  {}{}", seconds, subject.empty() ? "" : "    ", abbreviated(line)));
    }
    return lines;
}

std::string one_line(std::string_view text) {
    return boost::trim_fill_copy(std::string(text), " ");
}

std::string abbreviated(std::string_view text, std::size_t most) {
    constexpr std::size_t kLongestRun = 20;
    std::string out;
    while (!text.empty() && out.size() < most) {
        const auto run = std::min(text.find_first_not_of(text.front()), text.size());
        out += run > kLongestRun ? fmt::format("[{} x {}]", run, text.front()) : std::string(text.substr(0, run));
        text.remove_prefix(run);
    }
    return text.empty() ? out : out + "...";
}

}  // namespace penumbra::sim::rounds
