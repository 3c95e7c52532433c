#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <termios.h>

#include "cli/environment/surroundings.h"
#include "cli/top/top.h"

namespace penumbra::cli {

/// The terminal while `penumbra top` has it: another page than the shell's, keys without Enter, no cursor. The
/// destructor gives all of it back.
class TopScreen {
  public:
    explicit TopScreen(bool colours);
    ~TopScreen();
    TopScreen(const TopScreen&) = delete;
    TopScreen& operator=(const TopScreen&) = delete;

    struct Size {
        std::size_t width = 80, height = 24;
        bool operator==(const Size&) const = default;
    };
    static Size size();
    /// Sends what has changed since the last time; everything after a change of size.
    void draw(const std::vector<TopLine>& lines, Size size);

    struct Event {
        std::string typed;
        bool end = false;  ///< Ctrl-C, SIGTERM, or the terminal went away
    };
    /// Until something happens, or the time is up.
    Event wait(Nanos at_most);

  private:
    bool colours_;
    termios before_{};
    int signals_ = -1;
    Size drawn_size_{0, 0};
    std::vector<std::string> drawn_;
};

}  // namespace penumbra::cli
