#pragma once

#include <cstddef>
#include <string>
#include <utility>

#include "cluster/session.h"
#include "sync/throttle/loaded_rows.h"

namespace penumbra::control {

/// The columns of the partition key as CQL: "a, b".
std::string partition_key_names(const cql::Table& table);
/// "a = ? AND b = ?"
std::string partition_key_condition(const cql::Table& table);

/// Pages through a SELECT that names only key columns, in pages that the server can hold: see sync::LoadedRows.
class KeyPager {
  public:
    /// `options` has the deadline, and the paging state to begin at.
    KeyPager(cluster::Session& session, std::string text, cluster::QueryOptions options)
        : session_(session), text_(std::move(text)), options_(std::move(options)) {}

    /// The next page, of at most so many rows.
    Task<Result<cql::Rows>> next(std::size_t max_rows);
    /// Empty after the last page.
    const Bytes& paging_state() const { return options_.paging_state; }

  private:
    cluster::Session& session_;
    const std::string text_;
    cluster::QueryOptions options_;
    sync::LoadedRows loaded_;
};

}  // namespace penumbra::control
