#include "cli/args/tenants_file.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <iostream>
#include <optional>
#include <set>
#include <span>

#include <boost/algorithm/string/case_conv.hpp>
#include <boost/algorithm/string/predicate.hpp>
#include <fmt/format.h>

#include "base/input_file.h"
#include "base/typed_text.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

std::string_view without_blanks(std::string_view text) {
    constexpr std::string_view kBlanks = " \t\r";
    const auto begin = text.find_first_not_of(kBlanks);
    if (begin == std::string_view::npos) return {};
    return text.substr(begin, text.find_last_not_of(kBlanks) + 1 - begin);
}

/// Where " # " begins a comment. "Shop #1" is a name.
std::size_t comment_at(std::string_view text) {
    for (auto at = text.find('#'); at != std::string_view::npos; at = text.find('#', at + 1)) {
        const auto is_blank = [&](std::size_t i) { return i >= text.size() || text[i] == ' ' || text[i] == '\t'; };
        if ((at == 0 || is_blank(at - 1)) && is_blank(at + 1)) return at;
    }
    return text.size();
}

bool is_rule(std::string_view line) {
    return line.size() >= 3 && line.find_first_not_of("-+") == std::string_view::npos;
}

/// "Tenant ID" and "tenant_id" are the same heading.
std::string heading_key(std::string_view heading) {
    auto key = boost::to_lower_copy(std::string(heading));
    std::erase_if(key, [](char c) { return c == ' ' || c == '_'; });
    return key;
}

std::optional<std::size_t> index_of(const std::vector<std::string>& header, std::string_view column) {
    auto found = std::ranges::find_if(header, [&](const auto& name) { return boost::iequals(name, column); });
    if (found == header.end()) found = std::ranges::find(header, heading_key(column), heading_key);
    if (column.empty() || found == header.end()) return std::nullopt;
    return static_cast<std::size_t>(found - header.begin());
}

/// The cells of a line of a Table. They are two or more spaces apart.
std::vector<std::string_view> table_cells(std::string_view line) {
    std::vector<std::string_view> cells;
    for (std::size_t at = 0; at < line.size();) {
        const auto end = std::min(line.find("  ", at), line.size());
        cells.push_back(line.substr(at, end - at));
        at = line.find_first_not_of(' ', end);
    }
    return cells;
}

bool is_discovery_header(std::string_view line) {
    const auto cells = table_cells(line);
    return cells.size() > 3 && cells[0] == "TENANT" && cells[1] == "TABLES" && cells[2] == "ROWS";
}

bool is_sum_label(const std::string& cell) {
    constexpr auto kLabels = std::to_array<std::string_view>({"total", "totals", "grandtotal", "subtotal", "sum"});
    auto key = heading_key(cell);
    if (key.ends_with(':')) key.pop_back();
    return std::ranges::count(kLabels, key) > 0;
}

std::vector<std::string> cqlsh_cells(std::string_view line) {
    std::vector<std::string> cells;
    for (std::size_t at = 0; at <= line.size();) {
        const auto end = std::min(line.find('|', at), line.size());
        cells.emplace_back(without_blanks(line.substr(at, end - at)));
        at = end + 1;
    }
    return cells;
}

}  // namespace

Result<TenantsFile> TenantsFile::read(const std::string& path) {
    TRY(const auto bytes, read_input(path, {.standard_input = &std::cin}));
    return of(path, bytes);
}

Result<TenantsFile> TenantsFile::of(std::string path, std::string_view bytes) {
    TenantsFile file;
    file.path_ = std::move(path);
    TRY(const auto text, decode_typed_text(bytes, file.path_));
    std::size_t number = 0;
    for (std::size_t at = 0; at < text.size();) {
        const auto end = std::min(text.find('\n', at), text.size());
        const auto line = without_blanks(std::string_view(text).substr(at, end - at));
        at = end + 1;
        ++number;
        file.all_lines_.push_back({std::string(line), number});
        if (!line.empty() && !line.starts_with('#')) file.lines_.push_back({std::string(line), number});
    }
    if (file.lines_.empty()) return fail(Errc::invalid_argument, fmt::format("{} names no tenant", file.path_));
    return file;
}

Error TenantsFile::error_at(std::size_t line, std::string_view cause) const {
    return {Errc::invalid_argument, fmt::format("{}:{}: {}", path_, line, cause)};
}

Result<TenantsFile::Fields> TenantsFile::fields_of(const Line& line, char separator) const {
    const auto field_end = [separator](std::string_view text) {
        return separator == '\0' ? text.size() : std::min(text.find(separator), text.size());
    };
    Fields fields;
    for (std::string_view rest = line.text;;) {
        rest.remove_prefix(std::min(rest.find_first_not_of(' '), rest.size()));
        auto& field = fields.emplace_back();
        // An apostrophe that is never closed belongs to the name.
        const bool is_quoted = rest.starts_with('"') || (rest.starts_with('\'') && rest.find('\'', 1) != rest.npos);
        if (is_quoted) {
            const char quote = rest.front();
            do {
                const auto close = rest.find(quote, 1);
                if (close == std::string_view::npos) return fail(error_at(line.number, "a quote is not closed"));
                field += rest.substr(1, close - 1);
                rest.remove_prefix(close + 1);
                if (rest.starts_with(quote)) field += quote;
            } while (rest.starts_with(quote));
        }
        const auto end = field_end(rest);
        const auto bare = without_blanks(rest.substr(0, separator == '\0' ? comment_at(rest) : end));
        if (is_quoted && !bare.empty()) return fail(error_at(line.number, "text follows the closing quote"));
        field += bare;
        if (end == rest.size()) return fields;
        rest.remove_prefix(end + 1);
    }
}

Result<std::vector<ListedTenant>> TenantsFile::from_cqlsh(std::string_view column) const {
    const auto& header = lines_.front();
    const auto names = cqlsh_cells(header.text);
    const auto chosen = names.size() == 1 ? std::optional<std::size_t>(0) : index_of(names, column);
    if (!chosen) return fail(error_at(header.number, fmt::format("no column is called {}", column)));
    std::vector<ListedTenant> tenants;
    for (const auto& line : lines_) {
        // cqlsh repeats the header on each page.
        if (cqlsh_cells(line.text) == names || is_rule(line.text) || line.text == "---MORE---") continue;
        if (line.text.starts_with('(') && line.text.ends_with(" rows)")) {
            if (line.text == fmt::format("({} rows)", tenants.size())) break;
            return fail(error_at(line.number, fmt::format("the table above has {} rows", tenants.size())));
        }
        const auto cells = names.size() == 1 ? Fields{line.text} : cqlsh_cells(line.text);
        if (cells.size() != names.size()) return fail(error_at(line.number, "the row does not fit the header"));
        tenants.push_back({cells[*chosen], line.number});
    }
    return tenants;
}

Result<std::vector<ListedTenant>> TenantsFile::from_discovery() const {
    const auto is_size = [](std::string_view cell) { return cell.ends_with(" B") || cell.ends_with("iB"); };
    std::vector<ListedTenant> tenants;
    for (const auto& line : std::span(lines_).subspan(1)) {
        if (line.text.ends_with("Sizes are estimates.")) break;
        const auto cells = table_cells(line.text);
        // TABLES and ROWS stand between the tenant, which may have two spaces itself, and SIZE.
        const auto size = cells.size() < 4 ? cells.end() : std::find_if(cells.begin() + 3, cells.end(), is_size);
        if (size == cells.end()) return fail(error_at(line.number, "the row does not fit the header"));
        tenants.push_back({std::string(cells.front().begin(), size[-3].end()), line.number});
    }
    return tenants;
}

Result<std::vector<ListedTenant>> TenantsFile::from_columns(std::size_t header, char separator, std::size_t columns,
                                                            std::size_t chosen) const {
    std::vector<ListedTenant> tenants;
    bool ends_with_sum = false;
    for (std::size_t next = header; next < all_lines_.size();) {
        auto row = all_lines_[next++];
        if (row.text.empty() || row.text.starts_with('#')) continue;
        // A value in double quotes may have line breaks.
        constexpr std::size_t kLongestRow = 64 << 10;
        while (next < all_lines_.size() && row.text.size() < kLongestRow &&
               std::ranges::count(row.text, '"') % 2 != 0 && !fields_of(row, separator))
            row.text += "\n" + all_lines_[next++].text;
        TRY(const auto fields, fields_of(row, separator));
        // A spreadsheet saves rows that were only formatted.
        if (std::ranges::all_of(fields, &std::string::empty)) continue;
        if (fields.size() != columns) {
            return fail(error_at(row.number, fmt::format("the line has {} columns and the header has {}; put a "
                                                         "value with a separator in double quotes",
                                                         fields.size(), columns)));
        }
        tenants.push_back({fields[chosen], row.number});
        ends_with_sum = is_sum_label(fields[chosen]) || is_sum_label(fields.front());
    }
    if (ends_with_sum) {
        return fail(error_at(tenants.back().line,
                             "the last row looks like a spreadsheet's total. Delete it, or move "
                             "it up if it is a tenant"));
    }
    return tenants;
}

Result<std::vector<ListedTenant>> TenantsFile::from_lines() const {
    std::vector<ListedTenant> tenants;
    std::vector<std::size_t> separated;
    for (const auto& line : lines_) {
        const auto split = fields_of({line.text.substr(0, comment_at(line.text)), line.number}, ',');
        const bool has_semicolon = !line.text.starts_with('"') && line.text.find(';') < comment_at(line.text);
        if ((split && split.value().size() > 1) || has_semicolon) separated.push_back(line.number);
        const auto whole = fields_of(line, '\0');
        if (!whole && separated.empty()) return fail(whole.error());
        if (!whole) break;
        tenants.push_back({whole.value().front(), line.number});
    }
    // A comma in some lines of a plain list is part of a name.
    const bool has_columns =
        separated.size() == lines_.size() || tenants.size() < lines_.size() || boost::iends_with(path_, ".csv");
    if (separated.empty() || !has_columns) return tenants;
    return fail(error_at(separated.front(),
                         "the line has several columns. Add a header that names the tenant column, or put a name with "
                         "a comma in double quotes"));
}

Result<std::vector<ListedTenant>> TenantsFile::listed(std::string_view column) const {
    if (lines_.size() > 1 && is_rule(lines_[1].text)) return from_cqlsh(column);
    if (is_discovery_header(lines_.front().text)) return from_discovery();
    // Excel names the separator in a line before the header.
    const auto& first = lines_.front().text;
    const bool names_separator = first.size() == 5 && first.starts_with("sep=") && lines_.size() > 1;
    const auto& heading = lines_[names_separator ? 1 : 0];
    for (const char separator : names_separator ? first.substr(4) : std::string(",;\t")) {
        const auto header = fields_of(heading, separator);
        const auto chosen = header ? index_of(header.value(), column) : std::nullopt;
        if (chosen) return from_columns(heading.number, separator, header.value().size(), *chosen);
    }
    if (names_separator) return fail(error_at(heading.number, fmt::format("no column is called {}", column)));
    return from_lines();
}

Result<std::vector<ListedTenant>> TenantsFile::tenants(std::string_view column) const {
    TRY(auto tenants, listed(column));
    if (tenants.empty()) return fail(Errc::invalid_argument, fmt::format("{} names no tenant", path_));
    for (const auto& [name, line] : tenants) {
        if (name.empty()) return fail(error_at(line, "the tenant is empty"));
        if (const auto shown = printable(name); shown != name) {
            return fail(error_at(line, fmt::format("'{}' has a control character or is not UTF-8. Save the file as "
                                                   "UTF-8, with one tenant a line",
                                                   shown)));
        }
    }
    std::set<std::string> seen;
    std::erase_if(tenants, [&](const ListedTenant& one) { return !seen.insert(one.name).second; });
    return tenants;
}

std::string migration_name_for(std::string_view tenant) {
    constexpr std::size_t kLongest = 64;
    constexpr std::size_t kLongestStem = 40;
    const auto is_alnum = [](char c) { return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z'); };
    const auto is_allowed = [&](char c) { return is_alnum(c) || c == '-' || c == '_' || c == '.'; };
    if (!tenant.empty() && tenant.size() <= kLongest && is_alnum(tenant[0]) && std::ranges::all_of(tenant, is_allowed))
        return std::string(tenant);
    std::string stem;
    std::uint64_t hash = 0xCBF29CE484222325;  // FNV-1a, which is the same in every release
    for (const char c : tenant) {
        hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001B3;
        if (stem.size() < kLongestStem && (is_alnum(c) || (!stem.empty() && stem.back() != '-')))
            stem += is_alnum(c) ? c : '-';
    }
    if (!stem.empty() && stem.back() != '-') stem += '-';
    return fmt::format("{}{:010x}", stem, (hash ^ (hash >> 40)) & 0xFFFFFFFFFF);
}

}  // namespace penumbra::cli
