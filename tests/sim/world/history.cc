#include "sim/world/history.h"

#include <boost/algorithm/string/trim_all.hpp>
#include <fmt/format.h>

#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

void History::note(std::string line, std::string subject) {
    if (!violation_) entries_.push_back({elapsed(), std::move(line), std::move(subject)});
}

void History::violate(Violation violation) {
    if (!violation_) violation_ = std::move(violation);
}

std::vector<std::string> History::runbook() const {
    std::vector<std::string> lines;
    for (const auto& [at, line, subject] : entries_) {
        if (!subject.empty() && (!violation_ || subject != violation_->subject)) continue;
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
