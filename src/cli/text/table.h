#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Words and numbers laid out for people.
namespace penumbra::cli {

enum class Align : std::uint8_t { left, right };
struct Column {
    std::string title;
    Align align = Align::left;
};

/// Aligned columns, two spaces apart, no lines drawn. Without titles it has no head.
class Table {
  public:
    explicit Table(std::vector<Column> columns) : columns_(std::move(columns)) {}
    void add(std::vector<std::string> row) { rows_.push_back(std::move(row)); }
    /// Colours the cell of the last row that names a cause, by default its last one. For a terminal with colours only.
    void make_last_red(std::optional<std::size_t> column = std::nullopt) {
        red_cells_.emplace(rows_.size() - 1, column.value_or(columns_.size() - 1));
    }
    bool empty() const { return rows_.empty(); }
    /// Every line begins with `indent` and ends with a line feed.
    std::string str(std::string_view indent = "") const;

  private:
    std::vector<Column> columns_;
    std::vector<std::vector<std::string>> rows_;
    std::set<std::pair<std::size_t, std::size_t>> red_cells_;  ///< row and column
};

/// Wraps `text` in the escape sequences for red.
std::string red(std::string_view text);

/// How many places a terminal gives to UTF-8 text.
std::size_t display_width(std::string_view text);
/// At most `width` places, the last a dot when something was cut.
std::string cut(std::string_view text, std::size_t width);
/// "5f0c2a52..1d2b7a10": of ids and keys the end tells as much as the beginning.
std::string cut_middle(std::string_view text, std::size_t width);

/// 1234567 is 1,234,567.
std::string grouped(std::uint64_t number);
/// "4 s", "3 min 12 s", "2 h 5 min", "3 d 4 h".
std::string duration(double seconds);
/// "512 B", "8.3 KiB".
std::string binary_size(double bytes);
/// "1 row", "2 rows".
std::string counted(std::uint64_t number, std::string_view noun);

}  // namespace penumbra::cli
