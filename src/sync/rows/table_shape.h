#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cql/protocol/rows.h"
#include "cql/schema/schema.h"
#include "routing/scope.h"
#include "sync/rows/row_image.h"
#include "sync/rows/token_range.h"

namespace penumbra::sync {

/// Whether a cluster shows write times and TTLs inside non-frozen collections and UDTs (Cassandra from 5.0 on, as lists
/// beside the value; older ones and ScyllaDB do not, for a whole collection).
enum class ElementTimes : std::uint8_t { hidden, shown };

/// One table as copy and verify see it: the columns that both clusters have, which rows belong to the scope, and how
/// rows are asked for. Immutable, shared by everything that works on the table.
///
/// The tombstones of a cleanup would hide a later copy of the same cells. So the older cells of a cleaned tenant are
/// read, from either cluster, as if they were written just after those tombstones.
class TableShape {
  public:
    /// `other` is the table on the other cluster; columns that it lacks or has otherwise are left out (check_schema()
    /// names them). Errc::conflict when the keys differ. A view has the tenant column of its `base`.
    static Result<std::shared_ptr<const TableShape>> make(const cql::Table& table, const cql::Table& other,
                                                          const routing::Scope& scope,
                                                          const routing::TenantColumns& tenant_column,
                                                          const cql::Table* base = nullptr);

    const std::string& cql_name() const { return name_; }
    const cql::Table& table() const { return table_; }
    /// Of the other cluster, which gets the writes.
    std::chrono::seconds tombstone_life() const { return tombstone_life_; }
    const std::vector<cql::ColumnDef>& partition_key() const { return partition_key_; }
    const std::vector<cql::ColumnDef>& clustering() const { return clustering_; }
    /// Names of columns that only `table` has, or has otherwise; empty: none.
    const std::string& left_out() const { return left_out_; }
    /// Static and regular columns.
    const std::vector<cql::ColumnDef>& columns() const { return columns_; }
    const cql::ColumnDef& column(std::size_t index) const { return columns_[index]; }
    bool has_statics() const { return has_statics_; }
    /// Of CellImage::value, which is empty for the element of a set.
    const cql::DataType& value_type(const CellImage& cell) const;

    /// Whether the tenant column is the whole partition key, so that each tenant of the scope is one partition.
    bool tenants_are_partitions() const { return tenants_are_partitions_; }
    Result<Bytes> partition_of_tenant(std::string_view tenant) const;
    /// Whether the partition key tells which partitions belong to the scope.
    bool selects_partitions() const { return tenant_in_ == TenantIn::partition_key; }
    /// Whether a partition can have rows of the scope and rows of others.
    bool shares_partitions() const { return tenant_in_ == TenantIn::clustering || tenant_in_ == TenantIn::columns; }
    /// Requires selects_partitions().
    Bytes tenant_of(BytesView partition) const;
    bool selects_tenant(const Bytes& tenant) const { return tenants_.contains(tenant) != excludes_tenants_; }
    /// True if the key names a tenant outside the scope. `clustering` may be empty.
    bool is_foreign(BytesView partition, const std::vector<Bytes>& clustering) const;

    /// Whether one condition on the partition key selects the scope. Tables with static columns are left out, because
    /// servers differ in what a filtered read shows of a partition without rows.
    bool has_tenant_filter() const {
        return selects_partitions() && !tenants_are_partitions_ && tenants_.size() == 1 && !excludes_tenants_ &&
               separator_.empty() && !has_statics_;
    }
    /// That condition, as a suffix for select_range(). It takes only_tenant().
    std::string tenant_filter(const TokenRange& range) const;
    const Bytes& only_tenant() const { return *tenants_.begin(); }

    std::string select_range(const TokenRange& range, ElementTimes times, std::string_view suffix) const;
    /// Its part from " FROM" on.
    std::string from_range(const TokenRange& range) const;
    /// The keys of the partitions in the range. It takes range_values().
    std::string select_keys(const TokenRange& range, std::string_view suffix) const;
    std::string select_partition(ElementTimes times) const;
    /// The key of one partition, if it has anything; `more`: a row that is " AND" of this too.
    std::string select_key(std::string_view more = {}) const;
    /// `WHERE` of all key columns, or of the partition key for statics (LIMIT 1: they come with any row).
    std::string select_row(bool is_static, ElementTimes times) const;
    std::vector<cql::Cell> range_values(const TokenRange& range) const;
    /// Partition key columns, then those of `clustering`, with room for `more`.
    std::vector<cql::Cell> key_values(BytesView partition, const std::vector<Bytes>& clustering,
                                      std::size_t more = 0) const;
    /// " WHERE k = ? AND c = ?" for writes and reads of one row.
    const std::string& where(bool partition_only) const { return partition_only ? where_partition_ : where_row_; }
    /// " AND c = ? AND d >= ? AND d <= ?" for the rows from `first` to `last`, which differ from clustering column
    /// `differing` on. Appends the values.
    std::string between(const RowKey& first, const RowKey& last, std::size_t differing,
                        std::vector<cql::Cell>& values) const;
    /// "k, c", and the name of one column, as statements say them.
    const std::string& key_names() const { return key_names_; }
    const std::string& quoted(std::size_t column) const { return quoted_[column]; }

    /// Takes apart the pages of one SELECT in the order they come.
    class Decoder {
      public:
        /// all: also rows that are not of the scope (for reads of one row, which somebody found to be). statics: none,
        /// but what is static of any partition, whoever's row shows it.
        enum class Rows : std::uint8_t { of_scope, all, statics };
        Decoder(std::shared_ptr<const TableShape> shape, ElementTimes times, Rows which = Rows::of_scope)
            : shape_(std::move(shape)), times_(times), which_(which) {}
        /// Appends the rows. `now_seconds`: when the page was read, wall clock.
        Status page(const cql::Rows& rows, std::int64_t now_seconds, std::vector<RowItem>& out);
        /// The size of the rows outside the scope since the last call.
        std::size_t take_foreign_bytes() { return std::exchange(foreign_bytes_, 0); }

      private:
        std::shared_ptr<const TableShape> shape_;
        ElementTimes times_;
        Rows which_;
        std::size_t foreign_bytes_ = 0;
        // Of the row before:
        Bytes partition_;
        cql::Token token_{};
        std::optional<std::int64_t> cleaned_at_;
        bool have_partition_ = false;
        bool statics_done_ = false;
    };

    /// Of a row that begins with the columns of key_names(). It has no clustering values if it has only statics.
    Result<RowKey> key_of(const cql::Row& row) const;
    /// As both kinds of server order rows.
    std::weak_ordering compare(const RowKey& a, const RowKey& b) const;
    /// "k=1, c='x'" with the literals of the types.
    std::string key_text(const RowKey& key) const;
    /// "m['a']", "u.field", "v".
    std::string cell_name(const CellImage& cell) const;
    std::string cell_text(const CellImage& cell) const;

  private:
    enum class TenantIn : std::uint8_t { nothing, partition_key, clustering, columns };

    /// What every statement of the table says, put together once.
    void put_texts_together();
    std::string selected(ElementTimes times) const;
    /// Whether these are rows of what selected() asks for. A server that answers something else is not believed.
    Status check_columns(const cql::Rows& rows, ElementTimes times) const;
    bool in_scope(const cql::Row& row) const;
    void note_cleanups(const routing::Scope& scope, const routing::TenantKey& key);
    /// The timestamp of the last cleanup of the partition with these key columns.
    std::optional<std::int64_t> cleaned_at(std::span<const BytesView> partition) const;
    Status decode_column(const cql::Row& row, std::size_t& at, std::size_t column, ElementTimes times,
                         std::int64_t now_seconds, RowImage& out) const;

    cql::Table table_;
    std::string name_;
    std::string left_out_;
    std::chrono::seconds tombstone_life_{};
    std::vector<cql::ColumnDef> partition_key_, clustering_, columns_;
    bool has_statics_ = false;
    std::string where_row_, where_partition_, key_names_;
    std::vector<std::string> quoted_;  ///< by column
    TenantIn tenant_in_ = TenantIn::nothing;
    bool tenant_is_static_ = false;
    std::size_t tenant_at_ = 0;  ///< among the key columns
    std::string tenant_name_;
    std::string separator_;  ///< see routing::TenantKey
    std::optional<std::int64_t> table_cleaned_at_;
    /// By the position of the tenant in the partition key, and its value.
    std::map<std::size_t, std::map<Bytes, std::int64_t>> tenants_cleaned_at_;
    std::set<Bytes> tenants_;
    bool excludes_tenants_ = false;  ///< the scope has all tenants but those
    bool tenants_are_partitions_ = false;
};
using ShapePtr = std::shared_ptr<const TableShape>;

/// The start of the value's CQL literal, for a report.
std::string value_text(const cql::DataType& type, BytesView value);

}  // namespace penumbra::sync
