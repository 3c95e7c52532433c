#pragma once

#include <compare>
#include <optional>
#include <vector>

#include "cql/protocol/rows.h"
#include "cql/schema/schema.h"
#include "proxy/plan/binder.h"

namespace penumbra::proxy {

/// The SELECT that both clusters receive for a merged read, and the order of its rows. It also selects the key and
/// the tenant. It has no LIMIT, since rows that a cluster does not own do not count. Pure.
class MergeQuery {
  public:
    using Key = std::vector<Bytes>;

    /// Requires a statement without merge_obstacle(). The table must outlive the query.
    static Result<MergeQuery> make(const cql::Statement& select, const cql::ValuesView& values, const cql::Table& table,
                                   std::string_view tenant_column);

    const cql::BoundText& text() const { return text_; }
    std::uint64_t limit() const { return limit_; }
    /// The name of the result column of count(*); empty for other reads.
    const std::string& count_name() const { return count_name_; }
    /// The client's columns start at this index.
    std::size_t hidden_columns() const { return selects_all_ ? 0 : key_.size() + 1; }

    Key key_of(const cql::Row& row) const;
    cql::CellView tenant_of(const cql::Row& row) const { return selects_all_ ? row[tenant_column_] : row[key_.size()]; }
    bool is_key(const Key& key) const { return key.size() == key_.size(); }
    /// The order in which one cluster returns the rows.
    std::weak_ordering compare(const Key& left, const Key& right) const;

  private:
    void choose_order(const cql::Statement& select, const cql::Table& table);
    Bytes partition_of(const Key& key) const;

    cql::BoundText text_;
    std::uint64_t limit_ = UINT64_MAX;
    std::string count_name_;
    std::string tenant_column_;
    std::vector<const cql::ColumnDef*> key_;
    std::size_t partition_columns_ = 0;
    bool selects_all_ = false;
    bool by_token_ = true;  ///< false if the statement lists its partitions: they come in the order of their values
    bool is_reversed_ = false;
};

}  // namespace penumbra::proxy
