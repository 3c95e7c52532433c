#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "sync/rows/expiry_search.h"
#include "sync/rows/probe_queries.h"

namespace penumbra::sync {

/// Whether a SELECT leaves open when the row or one of its elements ends.
bool hides_an_expiry(const TableShape& shape, const RowRef& row);

/// The search for the hidden expiries of some rows of a page, on one replica. Pure.
///
/// Its subjects are the rows without a permanent cell, the elements of sets, maps and UDTs, and those of lists. A list
/// may have equal elements, so the search asks for its length.
class PageProbe {
  public:
    /// See plan_probes() for `page` and `wanted`. The rows must not change before write_to_rows().
    PageProbe(const TableShape& shape, std::span<const RowRef> page, std::span<const std::size_t> wanted);

    /// The reads that answer one question of the search. They refer to the members of this object.
    struct Question {
        std::int64_t at = 0;
        std::vector<std::size_t> subjects = {};
        std::vector<std::size_t> rows = {}, statics = {};
        std::vector<ProbeQuery> queries = {};
    };
    bool needs_time() const { return search_.needs_time(); }
    /// Empty at the end. Each query must get its answer before the next call.
    std::vector<Question> questions(std::int64_t now) const;
    Status answer(const Question& question, const ProbeQuery& query, const cql::Rows& rows);
    /// By subject. Probes of the same rows have the same subjects.
    std::vector<Ending> endings() const;

    /// A row of which an expiry is not known.
    struct Open {
        std::size_t row = 0;
        bool has_open_elements = false;
        Ending::Fate marker = Ending::Fate::unknown;  ///< without open elements
    };
    /// Sets the expiries of the rows whose elements are all known, and returns the open rows. `lead` is how many
    /// seconds the server's clock is ahead.
    std::vector<Open> write_to_rows(std::span<const Ending> endings, std::int64_t lead) const;

  private:
    enum class Kind : std::uint8_t { element, list, row };
    struct Subject {
        std::size_t row = 0;
        Kind kind = Kind::row;
        std::size_t index = 0;    ///< in RowImage::cells or RowImage::wholes
        std::size_t element = 0;  ///< of a list. The search asks whether the list is longer than this.
    };
    /// The values that a list has at later times, by their length.
    using Remainders = std::map<std::size_t, Bytes, std::greater<>>;

    static std::vector<Subject> subjects_of(const TableShape& shape, std::span<const RowRef> page,
                                            std::span<const std::size_t> wanted);
    std::vector<std::int64_t> cell_ends() const;
    /// `found` is null if the response lacks the row.
    Status answer_row(std::int64_t at, std::span<const std::size_t> subjects, const ProbeQuery& query,
                      const cql::Row* found);
    /// Turns the endings of a list's lengths into those of its elements.
    void assign_to_elements(const Subject& list, std::span<Ending> endings) const;

    const TableShape* shape_;
    std::span<const RowRef> page_;
    std::vector<Subject> subjects_;  ///< by row
    ExpirySearch search_;
    std::map<std::pair<std::size_t, std::size_t>, Remainders> remainders_;  ///< by row and list
};

}  // namespace penumbra::sync
