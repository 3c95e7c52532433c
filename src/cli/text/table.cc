#include "cli/text/table.h"

#include <algorithm>
#include <array>
#include <cmath>

#include <fmt/format.h>

#include "base/utf8.h"

namespace penumbra::cli {

namespace {

/// How many bytes from `at` on fill no more than `width` places.
std::size_t bytes_within(std::string_view text, std::size_t width) {
    std::size_t at = 0;
    while (at < text.size()) {
        const auto point = code_point_at(text, at);
        const auto wanted = places(point.value);
        if (wanted > width) break;
        width -= wanted;
        at += point.length;
    }
    return at;
}

}  // namespace

std::size_t display_width(std::string_view text) {
    std::size_t width = 0;
    for (std::size_t at = 0; at < text.size();) {
        const auto point = code_point_at(text, at);
        width += places(point.value);
        at += point.length;
    }
    return width;
}

std::string cut(std::string_view text, std::size_t width) {
    if (width == 0 || display_width(text) <= width) return std::string(text);
    return std::string(text.substr(0, bytes_within(text, width - 1))) + ".";
}

std::string cut_middle(std::string_view text, std::size_t width) {
    const auto whole = display_width(text);
    if (whole <= width) return std::string(text);
    if (width < 6) return width == 0 ? "" : cut(text, width);
    const auto head = text.substr(0, bytes_within(text, (width - 2 + 1) / 2));
    // As many places from the end as are left.
    const auto tail = text.substr(bytes_within(text, whole - (width - 2 - display_width(head))));
    return fmt::format(
        "{}..{}", head,
        display_width(tail) + display_width(head) + 2 <= width ? tail : tail.substr(code_point_at(tail, 0).length));
}

std::string Table::str(std::string_view indent) const {
    std::vector<std::size_t> widths;
    for (const auto& column : columns_) widths.push_back(display_width(column.title));
    for (const auto& row : rows_) {
        for (std::size_t i = 0; i < row.size() && i < widths.size(); ++i)
            widths[i] = std::max(widths[i], display_width(row[i]));
    }
    std::string out;
    const auto line_of = [&](const std::vector<std::string>& row, std::size_t number) {
        std::string line(indent);
        for (std::size_t i = 0; i < row.size() && i < columns_.size(); ++i) {
            const std::string padding(widths[i] - display_width(row[i]), ' ');
            if (i > 0) line += "  ";
            const auto cell = red_cells_.contains({number, i}) ? red(row[i]) : row[i];
            line += columns_[i].align == Align::right ? padding + cell : cell + padding;
        }
        line.erase(line.find_last_not_of(' ') + 1);
        return line;
    };
    if (std::any_of(columns_.begin(), columns_.end(), [](const Column& column) { return !column.title.empty(); })) {
        std::vector<std::string> titles;
        for (const auto& column : columns_) titles.push_back(column.title);
        out += line_of(titles, rows_.size()) + "\n";
    }
    for (std::size_t i = 0; i < rows_.size(); ++i) out += line_of(rows_[i], i) + "\n";
    return out;
}

std::string red(std::string_view text) {
    return fmt::format("\x1b[1;31m{}\x1b[0m", text);
}

std::string grouped(std::uint64_t number) {
    auto digits = fmt::format("{}", number);
    for (auto at = static_cast<std::ptrdiff_t>(digits.size()) - 3; at > 0; at -= 3)
        digits.insert(static_cast<std::size_t>(at), ",");
    return digits;
}

std::string duration(double seconds) {
    if (!(seconds > 0)) return "0 s";
    const auto whole = static_cast<std::uint64_t>(std::min(std::ceil(seconds), 1e15));
    if (whole < 60) return fmt::format("{} s", whole);
    if (whole < 3600) return fmt::format("{} min {} s", whole / 60, whole % 60);
    if (whole < 86400) return fmt::format("{} h {} min", whole / 3600, whole % 3600 / 60);
    return fmt::format("{} d {} h", whole / 86400, whole % 86400 / 3600);
}

std::string binary_size(double bytes) {
    constexpr std::array kUnits{"B", "KiB", "MiB", "GiB", "TiB"};
    std::size_t unit = 0;
    for (; bytes >= 1024 && unit + 1 < kUnits.size(); ++unit) bytes /= 1024;
    return fmt::format("{:.{}f} {}", bytes, unit == 0 ? 0 : 1, kUnits[unit]);
}

std::string counted(std::uint64_t number, std::string_view noun) {
    return fmt::format("{} {}{}", grouped(number), noun, number == 1 ? "" : "s");
}

}  // namespace penumbra::cli
