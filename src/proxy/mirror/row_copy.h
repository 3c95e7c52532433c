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

    /// The statement of read(). It is empty if this primary shows no timestamp of the write.
    static const std::string& select_on(cluster::Session& primary, const ReadBack& plan);

    /// Keeps nothing of `values`.
    RowCopy(const Plan& plan, const cql::ValuesView& values);

    /// Returns the timestamp of the cells. Nothing if the read fails or another write has changed some of them.
    Task<std::optional<std::int64_t>> read(cluster::Session* primary, Level level, Deadline by);
    /// For a write of a list, read() returns the latest timestamp of the cells, and nothing is copied.
    bool is_for_list() const { return plan_->is_for_list(); }
    /// Requires a read() that returned a timestamp.
    Task<Status> write(cluster::Session* shadow, Level level, Deadline by);

  private:
    bool find_times();
    std::optional<std::int64_t> latest_time() const;

    ReadBackPtr plan_;
    std::vector<cql::Cell> key_;
    std::vector<bool> is_unset_;
    cql::Rows rows_;
    cql::CellView timestamp_;
    cql::CellView ttl_;
};

}  // namespace penumbra::proxy
