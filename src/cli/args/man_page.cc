#include "cli/args/man_page.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace penumbra::cli {

namespace {

/// Text as troff takes it literally.
std::string literal(std::string_view text) {
    std::string out;
    bool line_begins = true;
    for (const char c : text) {
        if (line_begins && (c == '.' || c == '\'')) out += "\\&";
        if (c == '\\') {
            out += "\\e";
        } else if (c == '-') {
            out += "\\-";
        } else {
            out += c;
        }
        line_begins = c == '\n';
    }
    return out;
}

std::string options_of(const DeclaredVerb& verb, std::span<const DeclaredOption> common) {
    std::string out;
    for (const auto& option : verb.options) {
        // Those that every verb has stand at the end, once.
        if (std::ranges::find(common, option.names, &DeclaredOption::names) != common.end()) continue;
        const auto names = fmt::format("{}", fmt::join(option.names, ", "));
        out += fmt::format(".TP\n\\fB{}\\fR{}\n{}\n", literal(names),
                           option.value.empty() ? "" : " \\fI" + literal(option.value) + "\\fR", literal(option.help));
    }
    return out.empty() ? out : ".RS\n" + out + ".RE\n";
}

}  // namespace

std::string man_page(std::span<const DeclaredVerb> verbs, std::string_view version) {
    auto out = fmt::format(
        ".TH PENUMBRA 1 \"\" \"penumbra {}\" \"User Commands\"\n"
        ".SH NAME\n"
        "penumbra \\- moves tenants between two CQL clusters while their applications run\n"
        ".SH SYNOPSIS\n"
        ".B penumbra\n"
        ".I verb\n"
        "[\\fIarguments\\fR] [\\fB\\-\\-admin\\fR \\fIHOST:PORT\\fR] [\\fB\\-o\\fR \\fItable\\fR|\\fIjson\\fR]\n"
        ".SH DESCRIPTION\n"
        "\\fBpenumbra serve\\fR is a proxy between applications and both clusters. Most other verbs call its admin "
        "API.\n"
        "\\fINAME\\fR may also be a tenant, if exactly one migration moves it.\n"
        ".SH VERBS\n",
        literal(version));
    // `status` takes nothing of its own.
    const auto status = std::ranges::find(verbs, "status", &DeclaredVerb::words);
    const auto common = status == verbs.end() ? std::vector<DeclaredOption>() : status->options;
    for (const auto& verb : verbs) {
        out += fmt::format(".SS {}{}\n{}.\n", literal(verb.words),
                           verb.arguments.empty() ? "" : " " + literal(verb.arguments), literal(verb.summary));
        if (!verb.more.empty()) out += fmt::format(".PP\n.nf\n{}\n.fi\n", literal(verb.more));
        out += options_of(verb, common);
    }
    out += ".SH OPTIONS OF ALL VERBS THAT CALL THE ADMIN API\n" + options_of({.words = "", .options = common}, {}) +
           ".SH ENVIRONMENT\n"
           ".TP\n"
           ".B PENUMBRA_ADMIN\n"
           "The admin address if \\-\\-admin is not given; by default 127.0.0.1:8080.\n"
           ".TP\n"
           ".B PENUMBRA_TOKEN\n"
           "The token of an operator or viewer, if the server requires one.\n"
           ".TP\n"
           ".B PENUMBRA_TOKEN_FILE\n"
           "A file with that token.\n"
           ".TP\n"
           ".B NO_COLOR\n"
           "If it is set, \\fBpenumbra\\fR uses no colours.\n"
           ".SH EXIT STATUS\n"
           "0: done. 1: refused, failed, or differences left. 2: wrong usage. 3: the admin API is unreachable.\n"
           ".SH FILES\n"
           ".TP\n"
           ".I /etc/penumbra/penumbra.yaml\n"
           "The settings of the service.\n"
           ".TP\n"
           ".I /var/lib/penumbra\n"
           "Its state, and its pending writes.\n";
    return out;
}

}  // namespace penumbra::cli
