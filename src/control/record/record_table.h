#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "cluster/cluster.h"
#include "control/record/entries.h"

namespace penumbra::control {

/// The record's table on one cluster. Lives on the control shard.
class RecordTable {
  public:
    /// Values by item. Nothing deletes the row.
    using Changes = std::map<std::string, std::optional<std::string>>;
    static constexpr Seconds kRequestTimeout{2};
    /// What Penumbra's user requires on the table.
    static constexpr std::array<std::string_view, 2> kRights{"SELECT", "MODIFY"};

    RecordTable(cluster::Cluster& cluster, std::string keyspace);

    /// Errc::not_found if the table does not exist. Errc::conflict names the GRANT that Penumbra's user lacks.
    Task<Result<RecordRows>> read(std::string part, std::string item = {});
    /// The version of a state is the timestamp of its rows, so a late write does not replace a newer one.
    Task<Status> write(std::string part, Changes changes, std::uint64_t serial);
    /// For rows that only one process writes. A `lifetime` of 0 is unlimited.
    Task<Status> put(std::string item, std::string value, Seconds lifetime);
    Task<Status> erase(std::string item);
    /// Deletes an entry, unless its state has written a later version.
    Task<Status> erase_entry(RecordHead head);
    Task<Status> create();

    cluster::Cluster& cluster() const { return cluster_; }
    const std::string& name() const { return name_; }

  private:
    Task<Result<cql::Rows>> run(std::string text, std::int64_t timestamp);
    Task<Result<bool>> exists(std::string schema_table, std::string condition);
    Task<Status> run_ddl(std::string text, std::string resource);
    std::string insertion(std::string_view part, std::string_view item, std::string_view value) const;
    std::string deletion(std::string_view part, std::string_view item) const;
    Error lacks(std::span<const std::string_view> rights, std::string_view resource) const;
    std::int64_t next_timestamp();

    cluster::Cluster& cluster_;
    const std::unique_ptr<cluster::Session> session_;
    const std::string keyspace_, name_;
    std::int64_t last_timestamp_ = 0;
};

}  // namespace penumbra::control
