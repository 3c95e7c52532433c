#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include <boost/container/small_vector.hpp>

#include "cql/language/statement.h"
#include "cql/protocol/requests.h"
#include "cql/schema/schema.h"
#include "proxy/plan/repeated_names.h"

namespace penumbra::proxy {

/// Where the value of a column stands in a request: in a bind marker, or in the text. Used by one shard.
struct ValueSource {
    bool is_marker = false;
    bool is_json = false;           ///< the marker is bound to JSON
    std::uint32_t marker = 0;       ///< among `markers` values: one for each occurrence
    std::uint32_t markers = 0;      ///< of the whole text
    std::uint32_t shared_slot = 0;  ///< among fewer values: one for each name (RepeatedNames)
    std::string marker_name;        ///< for requests that name their values
    mutable Bytes literal;          ///< serialized for the column's type; with `is_json` the value decoded last
    const cql::DataType* json_type = nullptr;  ///< lives in the schema of the plan's router, as `json_column` does
    std::string_view json_column;              ///< the member of INSERT JSON; empty for fromJson()

    /// Nothing when it is not bound, null or unset. Valid until the next call.
    std::optional<BytesView> in(const cql::ValuesView& values) const {
        if (!is_marker) return BytesView(literal);
        if (values.named() || is_json) return decode(values);
        const auto cell = positional(values);
        if (!cell.has_value()) return std::nullopt;
        return cell.bytes();
    }

    /// For values without names.
    bool is_unset(const cql::ValuesView& values) const { return is_marker && positional(values).is_unset(); }

  private:
    cql::CellView positional(const cql::ValuesView& values) const {
        return values.cell(values.size() == markers ? marker : shared_slot);
    }
    std::optional<BytesView> decode(const cql::ValuesView& values) const;
};

/// The TTL of a write, in seconds. It is the table's default if the write gives none.
std::int32_t ttl_in(const std::optional<ValueSource>& ttl, const cql::ValuesView& values, std::int32_t default_ttl);

/// The values of `column IN (a, b)` or `column IN ?`.
struct ValueList {
    std::vector<ValueSource> sources;
    cql::TypePtr bound_type;  ///< set for `IN ?`, whose one source is a list

    /// Appends the values. False if one of them is missing.
    bool append_to(const cql::ValuesView& values, boost::container::small_vector_base<BytesView>& out) const;
};

/// Visits each combination of one value from every list. Returns false, and visits none, if a value is missing or there
/// are more than kMostCombinations.
inline constexpr std::size_t kMostCombinations = 4096;
template <class Visit>
bool for_each_combination(std::span<const ValueList> lists, const cql::ValuesView& values, Visit visit) {
    using Values = boost::container::small_vector<BytesView, 8>;
    boost::container::small_vector<Values, 8> choices(lists.size());
    std::size_t count = 1;
    for (std::size_t i = 0; i < choices.size(); ++i) {
        if (!lists[i].append_to(values, choices[i])) return false;
        count *= choices[i].size();
        if (count > kMostCombinations) return false;
    }
    for (std::size_t number = 0; number < count; ++number) {
        Values one;
        for (auto rest = number; const auto& column : choices) {
            one.push_back(column[rest % column.size()]);
            rest /= column.size();
        }
        visit(std::span<const BytesView>(one.data(), one.size()));
    }
    return true;
}

/// Finds the sources of values in one text. The children of a batch share the numbering of its markers.
class ValueFinder {
  public:
    ValueFinder(const cql::Statement& whole, const RepeatedNames* repeated_names)
        : whole_(whole), repeated_names_(repeated_names) {}

    /// `name` is what servers call a `?` in this place.
    ValueSource marker(const cql::Term& term, std::string_view name) const;
    /// Nothing if only a server can evaluate the term.
    std::optional<ValueSource> term(const cql::Term& term, const cql::DataType& type, std::string_view name) const;
    /// The one value that the statement gives the column.
    std::optional<ValueSource> column(const cql::Statement& statement, const cql::ColumnDef& column) const;
    /// All of them, or none.
    std::vector<ValueSource> columns(const cql::Statement& statement,
                                     const std::vector<const cql::ColumnDef*>& columns) const;
    std::optional<ValueList> in_list(const cql::Statement& statement, const cql::ColumnDef& column) const;
    /// The values of each column, from `=` or IN. All of them, or none.
    std::vector<ValueList> lists(const cql::Statement& statement,
                                 const std::vector<const cql::ColumnDef*>& columns) const;

  private:
    std::optional<ValueSource> json(const cql::Term& term, const cql::DataType& type, std::string_view member) const;

    const cql::Statement& whole_;
    const RepeatedNames* repeated_names_;
};

/// The right side of `column IN ...`; null if the statement has none.
const cql::Term* in_term(const cql::Statement& statement, std::string_view column);

}  // namespace penumbra::proxy
