#include "cli/top/top_screen.h"

#include <array>
#include <csignal>

#include <fmt/format.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/signalfd.h>
#include <unistd.h>

namespace penumbra::cli {

namespace {

void send(std::string_view bytes) {
    while (!bytes.empty()) {
        const auto sent = ::write(STDOUT_FILENO, bytes.data(), bytes.size());
        if (sent < 0 && errno == EINTR) continue;
        if (sent <= 0) return;  // the terminal is gone: wait() tells
        bytes.remove_prefix(static_cast<std::size_t>(sent));
    }
}

sigset_t our_signals() {
    sigset_t set;
    sigemptyset(&set);
    for (const int one : {SIGINT, SIGTERM, SIGHUP, SIGWINCH}) sigaddset(&set, one);
    return set;
}

std::string_view begin_of(Tone tone, bool colours) {
    switch (tone) {
        case Tone::plain:
            return "";
        case Tone::faint:
            return colours ? "\x1b[36m" : "";
        case Tone::title:
            return "\x1b[1m";
        case Tone::chosen:
            return "\x1b[7m";
        case Tone::chosen_down:
            return colours ? "\x1b[1;7;31m" : "\x1b[1;7m";
        case Tone::busy:
            return colours ? "\x1b[33m" : "";
        case Tone::trouble:
            return colours ? "\x1b[1;31m" : "\x1b[1m";
    }
    return "";
}

}  // namespace

TopScreen::TopScreen(bool colours) : colours_(colours) {
    ::tcgetattr(STDIN_FILENO, &before_);
    auto raw = before_;
    raw.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    raw.c_cc[VMIN] = 1;
    raw.c_cc[VTIME] = 0;
    raw.c_cc[VSUSP] = _POSIX_VDISABLE;  // a stopped process would leave the shell with this page
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &raw);
    const auto set = our_signals();
    ::pthread_sigmask(SIG_BLOCK, &set, nullptr);
    signals_ = ::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    send("\x1b[?1049h\x1b[?25l\x1b[2J");
}

TopScreen::~TopScreen() {
    send("\x1b[0m\x1b[?25h\x1b[?1049l");
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
    ::close(signals_);
    const auto set = our_signals();
    ::pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
}

TopScreen::Size TopScreen::size() {
    winsize size{};
    if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0) return {};
    return {size.ws_col, size.ws_row};
}

void TopScreen::draw(const std::vector<TopLine>& lines, Size size) {
    std::string out;
    if (size != drawn_size_) {
        out = "\x1b[0m\x1b[2J";
        drawn_.clear();
        drawn_size_ = size;
    }
    drawn_.resize(lines.size());
    for (std::size_t i = 0; i < lines.size(); ++i) {
        auto line = fmt::format("{}{}\x1b[0m", begin_of(lines[i].tone, colours_), lines[i].text);
        if (line == drawn_[i]) continue;
        // Cleared first: after a line as wide as the terminal that would take its last character.
        out += fmt::format("\x1b[{};1H\x1b[K{}", i + 1, line);
        drawn_[i] = std::move(line);
    }
    send(out);
}

TopScreen::Event TopScreen::wait(Nanos at_most) {
    Event event;
    std::array<pollfd, 2> watched{{{STDIN_FILENO, POLLIN, 0}, {signals_, POLLIN, 0}}};
    const auto millis = std::chrono::ceil<Millis>(at_most).count();
    if (::poll(watched.data(), watched.size(), static_cast<int>(millis)) <= 0) return event;
    if (watched[1].revents) {
        signalfd_siginfo signal{};
        while (::read(signals_, &signal, sizeof(signal)) == sizeof(signal)) {
            // A change of size only ends the wait.
            if (signal.ssi_signo != SIGWINCH) event.end = true;
        }
    }
    if (watched[0].revents) {
        std::array<char, 256> bytes{};
        const auto got = ::read(STDIN_FILENO, bytes.data(), bytes.size());
        // Readable without bytes: the terminal was closed.
        if (got <= 0) event.end = true;
        if (got > 0) event.typed.assign(bytes.data(), static_cast<std::size_t>(got));
    }
    return event;
}

}  // namespace penumbra::cli
