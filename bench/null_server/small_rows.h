#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/protocol/requests.h"
#include "cql/protocol/responses.h"
#include "cql/schema/schema.h"
#include "cql/types/token.h"

namespace penumbra::bench {

/// The table that a copy or verify between two null servers reads: `(id bigint, place int, PRIMARY KEY (id, place))`
/// and five small columns, each with a write time and a TTL, in the order of the ring. Every null server of the same
/// size has the same rows. Immutable; any thread.
class SmallRows {
  public:
    static constexpr std::string_view kTable = "small_rows";

    struct Column {
        std::string_view name;
        cql::ColumnKind kind;
        cql::TypeKind type;
    };
    static const std::vector<Column>& columns();
    /// Of a bind marker for that column; others are for TTLs and times.
    static cql::TypeKind type_of(std::string_view column);

    SmallRows(std::string keyspace, std::size_t rows, std::size_t rows_in_partition);

    /// Which bounds a SELECT of a token range has, as its text says. Nothing: it asks for something else.
    struct Scan {
        bool from = false;
        bool to = false;
        bool only_keys = false;  ///< SELECT DISTINCT
    };
    static std::optional<Scan> scan_of(std::string_view text);

    /// The page that this request asks for: rows of the range behind its paging state.
    Status answer(Bytes& out, const cql::ResponseHead& head, Scan scan, const cql::ParametersView& parameters) const;
    /// What a SELECT gives: the key, and for each other column the value, its write time and its TTL.
    cql::RowsMetadata metadata(Scan scan) const;

  private:
    Status answer_keys(Bytes& out, const cql::ResponseHead& head, std::size_t first, std::size_t last,
                       const cql::ParametersView& parameters) const;

    std::string keyspace_;
    Bytes cells_;
    std::vector<std::size_t> begins_;  ///< of each row in `cells_`, and the end
    std::vector<cql::Token> tokens_;   ///< of each row
};

}  // namespace penumbra::bench
