#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/store/query/select_plan.h"
#include "sim/store/query/write.h"

namespace penumbra::sim {

/// A statement that is ready to run. Only reads and writes are resolved; the others are only parsed.
struct Plan {
    Plan(std::string text, std::string default_keyspace)
        : statement(std::move(text)), keyspace(std::move(default_keyspace)) {}

    cql::OwnedStatement statement;
    std::string keyspace;  ///< completes its unqualified names
    std::vector<TablePtr> tables;
    std::vector<Marker> markers;
    std::optional<SelectPlan> select;
    std::vector<WritePlan> writes;
    std::optional<Expression> batch_timestamp;

    bool is_write() const { return !writes.empty() || statement->kind == cql::StatementKind::batch; }
    std::string_view keyspace_of(const cql::ObjectName& name) const {
        return name.qualified() ? name.keyspace : keyspace;
    }
    /// No table of the statement has changed since it was planned.
    bool is_current(const Catalog& catalog) const;
    Status check_values(std::span<const cql::CellView> values) const;
    WriteRequest write_request(std::span<const cql::CellView> values) const;
};
using PlanPtr = std::shared_ptr<const Plan>;

/// Plans statements, and remembers the recent ones.
class Planner {
  public:
    explicit Planner(Release release) : release_(release) {}

    Result<PlanPtr> plan(std::string_view text, std::string_view keyspace, const Catalog& catalog);

  private:
    static constexpr std::size_t kMaxPlans = 2048;

    Release release_;
    ByName<PlanPtr> plans_;  ///< by text
};

}  // namespace penumbra::sim
