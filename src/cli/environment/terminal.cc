#include <algorithm>
#include <cstdlib>
#include <string_view>

#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/environment/surroundings.h"

namespace penumbra::cli {

namespace {

/// As setlocale(3) chooses: the first that is set and not empty.
bool locale_is_utf8() {
    for (const char* variable : {"LC_ALL", "LC_CTYPE", "LANG"}) {
        const char* value = std::getenv(variable);
        if (!value || !*value) continue;
        std::string name(value);
        std::transform(name.begin(), name.end(), name.begin(), [](unsigned char c) { return std::tolower(c); });
        return name.find("utf-8") != std::string::npos || name.find("utf8") != std::string::npos;
    }
    return false;
}

}  // namespace

Terminal Terminal::detect() {
    Terminal terminal;
    const char* kind = std::getenv("TERM");
    const std::string_view name = kind ? kind : "dumb";
    const bool able = name != "dumb" && !name.empty();
    terminal.errors_are_terminal = ::isatty(STDERR_FILENO) == 1 && !(kind && !able);
    terminal.input_is_terminal = ::isatty(STDIN_FILENO) == 1;
    terminal.takes_screens = able && terminal.input_is_terminal && ::isatty(STDOUT_FILENO) == 1;
    // https://no-color.org
    const char* none = std::getenv("NO_COLOR");
    terminal.colours = terminal.takes_screens && !(none && *none) && !name.starts_with("vt") && !name.ends_with("-m");
    terminal.utf8 = locale_is_utf8();
    winsize size{};
    if (::ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0) terminal.width = size.ws_col;
    return terminal;
}

}  // namespace penumbra::cli
