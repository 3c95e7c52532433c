#include "yaml/diagnostics.h"

#include <algorithm>
#include <numeric>
#include <ranges>

#include <boost/algorithm/string/case_conv.hpp>
#include <fmt/format.h>

#include "base/enum_names.h"
#include "yaml/text.h"

namespace penumbra::yaml {

namespace {

/// Edit distance in which a swap of neighbours is one step.
std::size_t distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> before(b.size() + 1), last(b.size() + 1), now(b.size() + 1);
    std::iota(last.begin(), last.end(), 0u);
    for (std::size_t i = 1; i <= a.size(); ++i) {
        now[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            now[j] = std::min({last[j] + 1, now[j - 1] + 1, last[j - 1] + (a[i - 1] == b[j - 1] ? 0u : 1u)});
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                now[j] = std::min(now[j], before[j - 2] + 1);
        }
        before.swap(last);
        last.swap(now);
    }
    return last[b.size()];
}

}  // namespace

ENUM_NAMES(Severity, error, warning, note);
std::string_view to_string(Severity severity) {
    return enum_name(severity);
}

void Diagnostics::add(Severity severity, Mark mark, std::string path, std::string message, std::string help) {
    // A file of a million mistakes needs no million lines; past this many nobody reads on.
    constexpr std::size_t kMost = 1000;
    if (all_.size() >= kMost) return;
    all_.push_back({severity, mark, std::move(path), std::move(message), std::move(help)});
}

void Diagnostics::error(Mark mark, std::string path, std::string message, std::string help) {
    add(Severity::error, mark, std::move(path), std::move(message), std::move(help));
}

void Diagnostics::warning(Mark mark, std::string path, std::string message, std::string help) {
    add(Severity::warning, mark, std::move(path), std::move(message), std::move(help));
}

void Diagnostics::note(Mark mark, std::string path, std::string message, std::string help) {
    add(Severity::note, mark, std::move(path), std::move(message), std::move(help));
}

std::size_t Diagnostics::errors() const {
    return static_cast<std::size_t>(
        std::count_if(all_.begin(), all_.end(), [](const Diagnostic& d) { return d.severity == Severity::error; }));
}

std::string Diagnostics::render(std::string_view source) const {
    std::vector<const Diagnostic*> sorted;
    for (const auto& diagnostic : all_) sorted.push_back(&diagnostic);
    std::stable_sort(sorted.begin(), sorted.end(), [](auto* a, auto* b) { return a->mark < b->mark; });
    // Datacenters share what their K8ssandraCluster says for all of them, and its mistakes.
    const auto same = [](const Diagnostic* a, const Diagnostic* b) {
        return a->mark.line > 0 && a->mark == b->mark && a->path == b->path && a->message == b->message;
    };
    std::string out;
    const Diagnostic* before = nullptr;
    std::string_view line;
    int line_number = 0;
    for (const auto* d : sorted) {
        const bool repeated = before && same(before, d);
        before = d;
        if (repeated) continue;
        out += d->mark.line > 0 ? fmt::format("{}:{}:{}: ", file_, d->mark.line, d->mark.column)
                                : fmt::format("{}: ", file_);
        out += fmt::format("{}: {}{}{}\n", to_string(d->severity), d->path, d->path.empty() ? "" : ": ", d->message);
        if (d->mark.line > 0) {
            for (; line_number < d->mark.line; ++line_number) line = take_line(source);
            constexpr std::size_t kWidth = 160;
            if (!line.empty() && line.size() <= kWidth) {
                const auto column =
                    std::min<std::size_t>(static_cast<std::size_t>(std::max(d->mark.column, 1)), line.size() + 1);
                out += fmt::format("{:>5} | {}\n      | {}^\n", d->mark.line, line, std::string(column - 1, ' '));
            }
        }
        if (!d->help.empty()) out += fmt::format("      = {}\n", d->help);
    }
    return out;
}

std::string Diagnostics::summary() const {
    constexpr std::size_t kMostLines = 20;
    std::string out;
    for (const auto& one : all_ | std::views::take(kMostLines)) {
        out += (out.empty() ? "" : "\n") + file_;
        if (one.mark.line > 0) out += fmt::format(":{}:{}", one.mark.line, one.mark.column);
        out += fmt::format(": {}{}{}", one.message, one.help.empty() ? "" : "; ", one.help);
    }
    return all_.size() > kMostLines ? fmt::format("{}\n{}: there are more mistakes", out, file_) : out;
}

std::string nearest_name(std::string_view name, const std::vector<std::string>& candidates) {
    constexpr std::size_t kLongestName = 128;
    if (name.empty() || name.size() > kLongestName) return {};
    const auto wanted = boost::to_lower_copy(std::string(name));
    std::string best;
    std::size_t best_distance = std::max<std::size_t>(1, name.size() / 3) + 1;
    for (const auto& candidate : candidates) {
        const auto d = distance(wanted, boost::to_lower_copy(candidate));
        if (d < best_distance) {
            best_distance = d;
            best = candidate;
        }
    }
    return best;
}

}  // namespace penumbra::yaml
