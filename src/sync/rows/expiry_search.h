#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <vector>

namespace penumbra::sync {

/// What reads of one replica have shown about the end of a row or an element.
struct Ending {
    enum class Fate : std::uint8_t {
        unknown,
        absent,      ///< the replica lacks it
        with_cells,  ///< a row ends no later than its cells
        stays,
        ends,     ///< in the second `at`
        undated,  ///< it has a TTL or outlives its cells, and the search stopped before it found the time
    };
    Fate fate = Fate::unknown;
    std::int64_t at = 0;

    bool is_known() const { return fate == Fate::with_cells || fate == Fate::stays || fate == Fate::ends; }
    bool operator==(const Ending&) const = default;
};

/// What two replicas say together. A replica that lacks the subject has no say.
Ending agreed_ending(Ending one, Ending other);

/// Finds when subjects end, by asking which of them are alive at chosen times. Subjects share a question for as long as
/// their ends are near. Times are seconds of the server's clock. Pure.
class ExpirySearch {
  public:
    /// Cassandra 4 stores no later expiry.
    static constexpr std::int64_t kLastSecond = INT32_MAX - 1;
    /// A row ends with its cells if it is gone this many seconds after them.
    static constexpr std::int64_t kMargin = 3;
    /// The subjects to ask about, in ascending order, by the time.
    using Questions = std::map<std::int64_t, std::vector<std::size_t>>;

    /// `cell_ends` has a value for each subject: the last expiry of a row's cells, or 0.
    explicit ExpirySearch(std::span<const std::int64_t> cell_ends);

    /// Whether questions() requires the present time. Most searches end before that.
    bool needs_time() const;
    /// Empty at the end. Each question must get its answer before the next call.
    Questions questions(std::int64_t now) const;
    void answer(std::size_t subject, std::int64_t at, bool is_alive);
    Ending ending(std::size_t subject) const;

  private:
    enum class Step : std::uint8_t {
        after_cells,
        last_second,
        present,
        halving,
        last_second_again,  ///< A subject that was deleted and written again meanwhile has only seemed to end.
        done,
    };
    struct Subject {
        Step step = Step::last_second;
        std::int64_t alive_at = 0;
        std::int64_t gone_at = kLastSecond;  ///< in Step::after_cells, the time to ask about
        Ending::Fate fate = Ending::Fate::unknown;
    };

    std::vector<Subject> subjects_;
};

}  // namespace penumbra::sync
