#pragma once

#include <vector>

#include "cql/language/statement.h"
#include "cql/protocol/requests.h"
#include "cql/select/expression.h"

namespace penumbra::proxy {

/// Cuts statements out of a client's text. Each result has `?` for all markers and its own list of values.
class Binder {
  public:
    struct Edit {
        cql::TextRange range;  ///< an empty range inserts
        cql::BoundText with;
    };

    /// Fails if the values do not match the markers. The text and the values must outlive the results.
    static Result<Binder> make(const cql::Statement& whole, const cql::ValuesView& values);

    /// `edits` are inside `range` and do not overlap.
    cql::BoundText bind(cql::TextRange range, std::vector<Edit> edits = {}) const;
    /// The value of a LIMIT or TIMESTAMP. Nothing if the term is absent or unset.
    Result<std::optional<std::int64_t>> integer(const cql::Term& term) const;

  private:
    struct Marker {
        cql::TextRange range;
        cql::CellView value;
    };
    void append(cql::TextRange range, cql::BoundText& out) const;

    std::string_view text_;
    std::vector<Marker> markers_;
};

}  // namespace penumbra::proxy
