#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"

namespace penumbra::sim::rounds {

struct Violation {
    std::string kind;  ///< the checker, such as "wrong_read"
    std::string text;
    std::string subject = {};  ///< the partition, if it concerns one
};

/// What happened in a round, and its first violation.
class History {
  public:
    /// A line with a subject is printed only if the violation has that subject.
    void note(std::string line, std::string subject = {});
    void count(const std::string& figure) { ++figures_[figure]; }
    /// Later violations may follow from the first one, so they are dropped.
    void violate(Violation violation);

    const std::optional<Violation>& violation() const { return violation_; }
    const std::map<std::string, std::uint64_t>& figures() const { return figures_; }
    std::vector<std::string> runbook() const;

  private:
    struct Entry {
        Nanos at;
        std::string line;
        std::string subject;
    };

    std::vector<Entry> entries_;
    std::map<std::string, std::uint64_t> figures_;
    std::optional<Violation> violation_;
};

/// Replaces each run of white space by one space.
std::string one_line(std::string_view text);
/// Cuts long runs of one character, such as the application's large values, and then the whole text.
std::string abbreviated(std::string_view text, std::size_t most = 400);

}  // namespace penumbra::sim::rounds
