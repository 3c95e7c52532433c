#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/language/statement.h"
#include "sim/store/query/expression.h"
#include "sim/store/release.h"

namespace penumbra::sim {

/// A bind marker, as PREPARE describes it.
struct Marker {
    TablePtr table;
    std::string name;
    cql::TypePtr type;
    bool is_named = false;                                   ///< written as `:name`
    std::optional<std::size_t> partition_key_position = {};  ///< if the marker is the whole value of that column
};

/// Resolves the terms of one statement on one table, checks their types, and describes their markers.
class TermCompiler {
  public:
    /// `markers` has one place for each marker of the whole text. All arguments must outlive the compiler.
    TermCompiler(std::string_view text, const Catalog& catalog, TablePtr table, Release release,
                 std::vector<Marker>& markers);

    const TablePtr& table() const { return table_; }
    Release release() const { return release_; }
    std::size_t marker_count() const { return markers_.size(); }
    Result<const cql::ColumnDef*> column(std::string_view name) const;

    /// A term that reads no column. `receiver` names its markers.
    Result<Expression> value(const cql::Term& term, const cql::TypePtr& type, std::string_view receiver);
    /// The same for a clause that may be absent, such as LIMIT.
    Result<std::optional<Expression>> clause(const cql::Term& term, cql::TypeKind type, std::string_view receiver);
    /// The expression is the value of a whole column. Drivers route by such a marker of the partition key.
    void note_column_value(const Expression& expression, const cql::ColumnDef& column);
    /// Has no effect on other expressions, or on a marker that the text names.
    void rename_marker(const Expression& expression, std::string_view name);
    Result<Expression> selector(const cql::Term& term);
    Expression column_selector(const cql::ColumnDef& column) const;
    /// The key of `whole.field`, for element_at().
    static Result<Expression> field_key(const cql::DataType& whole, std::string_view field);

  private:
    /// `type` is null where the term has to determine its own.
    Result<Expression> compile(const cql::Term& term, const cql::TypePtr& type, std::string_view receiver);
    Result<Expression> typed_by_itself(const cql::Term& term, std::string_view receiver);
    Result<Expression> constant(const cql::Term& term, const cql::TypePtr& type) const;
    Result<Expression> composite(const cql::Term& term, const cql::TypePtr& type, std::string_view receiver);
    Result<Expression> user_type(const cql::Term& term, const cql::TypePtr& type, std::string_view receiver);
    Result<Expression> type_hint(const cql::Term& term, std::string_view receiver);
    Result<Expression> element(const cql::Term& term);
    Result<Expression> cell_time(const cql::Term& term);
    Result<Expression> aggregate(const cql::Term& term);
    /// `type` is the result of fromJson().
    Result<Expression> json_function(const cql::Term& term, const cql::TypePtr& type);
    Result<Expression> function(const cql::Term& term);

    std::string_view text_;
    const Catalog& catalog_;
    TablePtr table_;
    Release release_;
    std::vector<Marker>& markers_;
};

}  // namespace penumbra::sim
