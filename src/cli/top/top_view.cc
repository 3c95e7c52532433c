#include <algorithm>
#include <array>
#include <tuple>

#include <boost/algorithm/string/case_conv.hpp>

#include "base/utf8.h"
#include "cli/render/health.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/top/top.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

struct Sequence {
    std::string_view bytes;
    Key key;
};
/// As xterm, the Linux console and tmux send them.
constexpr std::array<Sequence, 14> kSequences{{{"\x1b[A", Key::up},
                                               {"\x1b[B", Key::down},
                                               {"\x1bOA", Key::up},
                                               {"\x1bOB", Key::down},
                                               {"\x1b[5~", Key::page_up},
                                               {"\x1b[6~", Key::page_down},
                                               {"\x1b[H", Key::home},
                                               {"\x1b[F", Key::end},
                                               {"\x1bOH", Key::home},
                                               {"\x1bOF", Key::end},
                                               {"\x1b[1~", Key::home},
                                               {"\x1b[4~", Key::end},
                                               {"\x1b[7~", Key::home},
                                               {"\x1b[8~", Key::end}}};

/// How long an escape sequence at the beginning is; 0: not all of it is there.
std::size_t sequence_length(std::string_view bytes) {
    if (bytes.size() < 2) return 0;
    if (bytes[1] == 'O') return bytes.size() < 3 ? 0 : 3;
    if (bytes[1] != '[') return 1;
    for (std::size_t i = 2; i < bytes.size(); ++i) {
        if (bytes[i] >= 0x40 && bytes[i] <= 0x7e) return i + 1;
    }
    return 0;
}

bool matches(const json::value& migration, const std::string& filter) {
    auto where = text(migration, "name") + " " + text(migration, "phase");
    for (const auto& tenant : list(migration, "tenants")) where += " " + text(tenant, "");
    boost::to_lower(where);
    const auto wanted = boost::to_lower_copy(filter);
    for (std::size_t at = 0; at < wanted.size();) {
        const auto end = std::min(wanted.find(' ', at), wanted.size());
        if (where.find(wanted.substr(at, end - at)) == std::string::npos) return false;
        at = end + 1;
    }
    return true;
}

}  // namespace

std::vector<Press> Keyboard::feed(std::string_view bytes) {
    held_ += bytes;
    std::vector<Press> pressed;
    while (!held_.empty()) {
        const char first = held_.front();
        std::size_t length = 1;
        if (first == '\x1b') {
            length = sequence_length(held_);
            if (length == 0) break;
            const auto known =
                std::ranges::find(kSequences, std::string_view(held_).substr(0, length), &Sequence::bytes);
            if (length == 1) pressed.push_back({Key::escape});
            if (known != kSequences.end()) pressed.push_back({known->key});
        } else if (first == '\r' || first == '\n') {
            pressed.push_back({Key::enter});
        } else if (first == '\t') {
            pressed.push_back({Key::tab});
        } else if (first == '\x7f' || first == '\b') {
            pressed.push_back({Key::backspace});
        } else {
            const auto point = code_point_at(held_, 0);
            const auto lead = static_cast<unsigned char>(first);
            if (!point.valid && lead >= 0xc2 && held_.size() < (lead >= 0xf0 ? 4U : lead >= 0xe0 ? 3U : 2U)) break;
            length = point.length;
            if (point.valid && !steers_terminal(point.value))
                pressed.push_back({Key::character, held_.substr(0, length)});
        }
        held_.erase(0, length);
    }
    return pressed;
}

std::vector<Press> Keyboard::flush() {
    const bool escape = held_ == "\x1b";
    held_.clear();
    return escape ? std::vector<Press>{{Key::escape}} : std::vector<Press>{};
}

std::vector<const json::value*> TopView::rows(const TopData& data) const {
    struct Row {
        std::tuple<double, std::string> key;
        const json::value* migration;
    };
    std::vector<Row> sorted;
    for (const auto& one : list(data.migrations, "migrations")) {
        if (!matches(one, filter_)) continue;
        double rank = 0;
        switch (sort_) {
            case Sort::urgency:
                rank = static_cast<double>(severity_of(one));
                break;
            case Sort::name:
                break;
            case Sort::phase:
                rank = static_cast<double>(place_of(text(one, "phase")));
                break;
            case Sort::pending:
                rank = -number(one, "owed");
                break;
            case Sort::copy:
                rank = copied_share(one);
                break;
        }
        sorted.push_back({{rank, text(one, "name")}, &one});
    }
    std::ranges::sort(sorted, {}, &Row::key);
    std::vector<const json::value*> rows;
    rows.reserve(sorted.size());
    for (const auto& row : sorted) rows.push_back(row.migration);
    return rows;
}

std::size_t TopView::selected(const std::vector<const json::value*>& rows) const {
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (text(*rows[i], "name") == chosen_) return i;
    }
    return 0;
}

void TopView::move(const TopData& data, std::ptrdiff_t by) {
    if (page_ != Page::migrations) {
        scroll_ = by < 0 && scroll_ < static_cast<std::size_t>(-by) ? 0 : scroll_ + static_cast<std::size_t>(by);
        return;
    }
    const auto all = rows(data);
    if (all.empty()) return;
    const auto last = static_cast<std::ptrdiff_t>(all.size()) - 1;
    const auto to = std::clamp(static_cast<std::ptrdiff_t>(selected(all)) + by, std::ptrdiff_t{0}, last);
    chosen_ = text(*all[static_cast<std::size_t>(to)], "name");
}

void TopView::type(const Press& press) {
    if (press.key == Key::character) {
        filter_ += press.text;
    } else if (press.key == Key::backspace && !filter_.empty()) {
        const auto continues = [&] { return filter_.size() > 1 && (filter_.back() & 0xc0) == 0x80; };
        while (continues()) filter_.pop_back();
        filter_.pop_back();
    } else if (press.key == Key::escape) {
        filter_.clear();
        typing_ = false;
    } else if (press.key == Key::enter) {
        typing_ = false;
    }
}

bool TopView::press(const Press& press, const TopData& data) {
    constexpr std::ptrdiff_t kPage = 10;
    constexpr std::ptrdiff_t kAll = 1 << 30;
    if (typing_ && press.key != Key::up && press.key != Key::down) {
        type(press);
        return true;
    }
    switch (press.key) {
        case Key::up:
            move(data, -1);
            return true;
        case Key::down:
            move(data, 1);
            return true;
        case Key::page_up:
            move(data, -kPage);
            return true;
        case Key::page_down:
            move(data, kPage);
            return true;
        case Key::home:
            move(data, -kAll);
            return true;
        case Key::end:
            if (page_ == Page::migrations) move(data, kAll);
            return true;
        case Key::enter: {
            const auto all = rows(data);
            if (page_ != Page::migrations || all.empty()) return true;
            chosen_ = text(*all[selected(all)], "name");
            page_ = Page::one;
            scroll_ = 0;
            return true;
        }
        case Key::escape:
        case Key::backspace:
            if (page_ == Page::migrations) filter_.clear();
            page_ = Page::migrations;
            return true;
        case Key::tab:
            page_ = page_ == Page::jobs ? Page::migrations : Page::jobs;
            scroll_ = 0;
            return true;
        case Key::character:
            break;
    }
    if (press.text == "q") return false;
    if (press.text == "k") move(data, -1);
    if (press.text == "j") move(data, 1);
    if (press.text == "s") sort_ = sort_ == Sort::copy ? Sort::urgency : static_cast<Sort>(static_cast<int>(sort_) + 1);
    if (press.text == "/") {
        typing_ = true;
        page_ = Page::migrations;
    }
    return true;
}

}  // namespace penumbra::cli
