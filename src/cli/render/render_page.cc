// Answers as HTML, for people who were not there.
#include <fmt/format.h>

#include "base/html.h"
#include "cli/render/render.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

constexpr std::string_view kStyle =
    ":root{color-scheme:light dark}body{font:16px/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;"
    "padding:0 1rem}table{border-collapse:collapse;width:100%}th,td{text-align:left;vertical-align:top;"
    "padding:.5rem;border-bottom:1px solid #888}.problem,.advice{font-weight:700}";

}  // namespace

std::string render_check_page(const boost::json::value& document, std::string_view version) {
    const auto verdict = escape_html(text(document, "summary"));
    auto page = fmt::format(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n"
        "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
        "<title>penumbra check</title>\n<style>{}</style>\n<h1>{}</h1>\n<table>\n"
        "<tr><th>Check<th>Verdict<th>Detail\n",
        kStyle, verdict);
    for (const auto& one : list(document, "checks")) {
        const auto said = escape_html(text(one, "verdict"));
        page += fmt::format("<tr><td>{}<td class=\"{}\">{}<td>{}\n", escape_html(text(one, "check")), said, said,
                            escape_html(text(one, "detail")));
    }
    return page + fmt::format("</table>\n<p>Made by penumbra {}.\n</html>\n", escape_html(version));
}

}  // namespace penumbra::cli
