#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/session.h"
#include "proxy/plan/plan.h"

namespace penumbra::proxy {

/// Copies the cells of an applied conditional write from the primary to the shadow: see read_back_of().
class RowCopy {
  public:
    struct Level {
        cql::Consistency consistency = cql::Consistency::local_quorum;
        std::string datacenter;  ///< what a LOCAL level refers to; empty: this proxy's
    };

    /// Keeps nothing of `values`.
    RowCopy(const Plan& plan, const cql::ValuesView& values);

    /// Returns the timestamp of the cells. Nothing if the read fails or another write has changed some of them.
    Task<std::optional<std::int64_t>> read(cluster::Session* primary, Level level, Deadline by);
    /// Requires a read() that returned a timestamp.
    Task<Status> write(cluster::Session* shadow, Level level, Deadline by);

  private:
    bool find_times();

    ReadBackPtr plan_;
    std::vector<cql::Cell> key_;
    std::vector<bool> is_unset_;
    cql::Rows rows_;
    cql::CellView timestamp_;
    cql::CellView ttl_;
};

}  // namespace penumbra::proxy
