#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cql/language/statement.h"
#include "cql/names/keyspace_map.h"
#include "cql/protocol/frame_edit.h"
#include "cql/protocol/responses.h"
#include "cql/types/cell.h"

namespace penumbra::cql {

/// Whether the statement's rows may name keyspaces: it is a DESCRIBE, a LIST, a SELECT of a system table, or a SELECT
/// JSON with a user function or a cast in a key. `keyspace` completes unqualified names.
bool has_names_in_rows(const Statement& statement, std::string_view keyspace);
/// The column that names the keyspace of each row in this system table. Empty for other tables.
std::string_view keyspace_column(const ObjectName& table, std::string_view keyspace);

/// One page of a read whose values can be keyspace names. Its rows get the applications' names, and those of hidden
/// keyspaces are left out.
class SystemRead {
  public:
    /// Edits the request's parameters, and gives its new text in `text`. That text still has the applications' names
    /// where renamed_statement() finds them. Errc::unsupported if the result could not be made right.
    static Result<SystemRead> begin(const Statement& statement, std::string_view keyspace,
                                    const ParametersView& parameters, const Renaming& to_target, FrameEdit& edit,
                                    std::string& text);

    /// Fails if begin() would fail with any values.
    static Status check(const Statement& statement, std::string_view keyspace, const Renaming& to_target);

    /// Appends the frame that the caller gets in place of these rows.
    Status answer(const FrameView& frame, const Renaming& to_source, Bytes& out) const;

  private:
    class RequestEdit;

    Status edit_select(const Statement& select, std::string_view keyspace, RequestEdit& request);
    Status group_by_keyspace(const Statement& select, RequestEdit& request);
    std::optional<std::string> shown_json(std::string_view json, const Renaming& to_source) const;
    Result<std::vector<Cell>> merged(const std::vector<std::vector<Cell>>& groups,
                                     std::span<const ColumnSpec> columns) const;
    Status choose_columns(const Statement& select, bool may_meet_hidden, RequestEdit& request);
    std::optional<std::string> shown(const ColumnSpec& column, std::string_view name, std::string_view value,
                                     const Renaming& to_source) const;

    bool is_describe_ = false;
    bool is_json_ = false;
    bool is_of_application_ = false;  ///< only the keys of its JSON are renamed
    /// For each column, the aggregate that makes one row of the rows of all keyspaces. "" takes the first value.
    std::vector<std::string_view> merges_;
    std::string_view key_;  ///< see keyspace_column()
    std::vector<std::string>
        selected_;                 ///< the table's name for each column or key; empty if the result has those names
    bool has_added_key_ = false;   ///< as the first column
    bool skips_metadata_ = false;  ///< the caller does; the rows cannot be translated without it
    std::optional<std::int32_t> limit_;  ///< taken out of the request, because hidden rows must not count
};

}  // namespace penumbra::cql
