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

/// What happened in a round, and its violations.
class History {
  public:
    struct Record {
        Violation violation;
        std::vector<std::string> runbook;  ///< up to the violation
    };

    /// A line with a subject is printed only for a violation that has that subject.
    void note(std::string line, std::string subject = {});
    void count(const std::string& figure) { ++figures_[figure]; }
    /// Counts one use of an entry of excuses.toml.
    void count_excuse(std::string_view name) { count("excuse " + std::string(name)); }
    /// Ends the round. Later violations may follow from this one, so they are dropped.
    void violate(Violation violation);
    /// Records a violation that leaves the model valid, so that the round goes on. The first of each kind is kept.
    void report(Violation violation);

    /// The violation that ended the round.
    const std::optional<Violation>& violation() const { return violation_; }
    /// All violations, in their order.
    const std::vector<Record>& records() const { return records_; }
    const std::map<std::string, std::uint64_t>& figures() const { return figures_; }
    std::vector<std::string> runbook() const { return runbook_of(violation_ ? violation_->subject : ""); }

  private:
    struct Entry {
        Nanos at;
        std::string line;
        std::string subject;
    };

    std::vector<std::string> runbook_of(std::string_view subject) const;

    std::vector<Entry> entries_;
    std::map<std::string, std::uint64_t> figures_;
    std::optional<Violation> violation_;
    std::vector<Record> records_;
};

/// Replaces each run of white space by one space.
std::string one_line(std::string_view text);
/// Cuts long runs of one character, such as the application's large values, and then the whole text.
std::string abbreviated(std::string_view text, std::size_t most = 400);

}  // namespace penumbra::sim::rounds
