#include "kube/model/schedule.h"

#include <algorithm>
#include <array>
#include <optional>
#include <ranges>
#include <vector>

#include <boost/algorithm/string/case_conv.hpp>
#include <fmt/format.h>

#include "kube/yaml/yaml.h"

namespace penumbra::kube {

namespace {

struct CronField {
    std::string_view name;
    int least;
    int most;
    std::string_view words;  ///< three letters each, the first one for `least`
};
constexpr std::array kFields{
    CronField{"seconds", 0, 59, ""},
    CronField{"minutes", 0, 59, ""},
    CronField{"hours", 0, 23, ""},
    CronField{"day of the month", 1, 31, ""},
    CronField{"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
    CronField{"day of the week", 0, 6, "sunmontuewedthufrisat"},
};

std::optional<int> number_in(std::string_view text, const CronField& field) {
    if (text.size() == 3 && !field.words.empty()) {
        const auto at = field.words.find(boost::to_lower_copy(std::string(text)));
        if (at != std::string_view::npos && at % 3 == 0) return field.least + static_cast<int>(at / 3);
    }
    return parse_number<int>(text);
}

/// One part of a field between commas: `*`, `5`, `1-5`, and any of them with `/step`.
std::string range_problem(std::string_view part, const CronField& field) {
    const auto slash = part.find('/');
    if (slash != std::string_view::npos) {
        const auto step = number_in(part.substr(slash + 1), CronField{"step", 0, 0, ""});
        if (!step || *step < 1)
            return fmt::format("`{}` in the {} requires a step greater than zero", part, field.name);
        part = part.substr(0, slash);
    }
    if (part == "*" || part == "?") return {};
    const auto dash = part.find('-');
    const auto from = number_in(part.substr(0, dash), field);
    const auto to = dash == std::string_view::npos ? from : number_in(part.substr(dash + 1), field);
    if (!from || !to) return fmt::format("`{}` is not a valid value for the {}", part, field.name);
    if (*from < field.least || *to > field.most)
        return fmt::format("`{}`: the {} goes from {} to {}", part, field.name, field.least, field.most);
    if (*from > *to) return fmt::format("`{}` in the {} ends before it begins", part, field.name);
    return {};
}

}  // namespace

std::string cron_problem(std::string_view text) {
    if (text.starts_with('@')) {
        constexpr std::array words{"@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly"};
        if (std::find(words.begin(), words.end(), text) != words.end()) return {};
        constexpr std::string_view every = "@every ";
        if (text.starts_with(every) && is_duration(text.substr(every.size()))) return {};
        return fmt::format("`{}` is not one of @yearly, @monthly, @weekly, @daily, @hourly and @every 6h", text);
    }
    const auto fields = words_of(text, " \t");
    if (fields.size() != 5 && fields.size() != 6)
        return fmt::format("{} fields instead of five (or six, with seconds first)", fields.size());
    const auto skipped = kFields.size() - fields.size();
    for (std::size_t i = 0; i < fields.size(); ++i) {
        for (const auto part : std::views::split(fields[i], ',')) {
            if (auto problem = range_problem({part.begin(), part.end()}, kFields[i + skipped]); !problem.empty())
                return problem;
        }
    }
    return {};
}

bool is_duration(std::string_view text) {
    if (text == "0") return true;
    if (text.starts_with('-') || text.starts_with('+')) text.remove_prefix(1);
    if (text.empty()) return false;
    while (!text.empty()) {
        const auto digits = std::min(text.find_first_not_of("0123456789."), text.size());
        if (digits == 0) return false;
        text.remove_prefix(digits);
        const auto unit = std::min(text.find_first_of("0123456789."), text.size());
        const auto name = text.substr(0, unit);
        if (name != "ns" && name != "us" && name != "ms" && name != "s" && name != "m" && name != "h") return false;
        text.remove_prefix(unit);
    }
    return true;
}

}  // namespace penumbra::kube
