#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

#include "cli/render/render.h"

/// `penumbra top`: what is shown, as pure functions of what the server says, what was pressed, and the size of the
/// terminal. top_screen.h has the terminal.
namespace penumbra::cli {

/// What the server said last, and whether it still does.
struct TopData {
    boost::json::value status;
    boost::json::value migrations;  ///< the answer to GET /v1/migrations
    boost::json::value jobs;        ///< the answer to GET /v1/jobs
    std::string address;
    std::int64_t now = 0;  ///< seconds since 1970
    std::optional<double> requests_per_second;
    std::string trouble;                  ///< why it does not answer now; empty: it does
    double silent_for = 0;                ///< seconds
    std::optional<double> silence_ended;  ///< it answers again, after so many seconds
};

enum class Key : std::uint8_t { character, enter, escape, backspace, up, down, page_up, page_down, home, end, tab };
struct Press {
    Key key = Key::character;
    std::string text{};  ///< of a character, in UTF-8
};

/// Bytes of a terminal to keys. What may be the beginning of a sequence waits for the rest, or for flush().
class Keyboard {
  public:
    std::vector<Press> feed(std::string_view bytes);
    /// Nothing came for a moment: an escape that waits is the key of that name.
    std::vector<Press> flush();
    bool waits() const { return !held_.empty(); }

  private:
    std::string held_;
};

/// What the operator chose to look at.
class TopView {
  public:
    enum class Sort : std::uint8_t { urgency, name, phase, pending, copy };
    enum class Page : std::uint8_t { migrations, jobs, one };

    /// False: it is to end.
    bool press(const Press& press, const TopData& data);

    Sort sort() const { return sort_; }
    Page page() const { return page_; }
    const std::string& filter() const { return filter_; }
    bool is_typing() const { return typing_; }
    /// Those that the filter lets through, in order.
    std::vector<const boost::json::value*> rows(const TopData& data) const;
    /// The row that is chosen, by its migration's name, so that it stays so when rows move.
    std::size_t selected(const std::vector<const boost::json::value*>& rows) const;
    std::size_t scroll() const { return scroll_; }

  private:
    void type(const Press& press);
    void move(const TopData& data, std::ptrdiff_t by);

    Sort sort_ = Sort::urgency;
    Page page_ = Page::migrations;
    std::string filter_;
    bool typing_ = false;
    std::string chosen_;
    std::size_t scroll_ = 0;  ///< of the page of one migration
};

enum class Tone : std::uint8_t { plain, faint, title, chosen, chosen_down, busy, trouble };
struct TopLine {
    std::string text;
    Tone tone = Tone::plain;
};

/// Exactly what fits: no line is wider than `width`, and there are no more than `height`.
std::vector<TopLine> render_top(const TopData& data, const TopView& view, std::size_t width, std::size_t height,
                                const Glyphs& glyphs);

}  // namespace penumbra::cli
