#include "sim/store/database.h"

#include <utility>

#include "sim/store/data/replica.h"
#include "sim/store/ddl/ddl.h"
#include "sim/store/errors.h"
#include "sim/store/query/planner.h"
#include "sim/store/query/select.h"
#include "sim/store/system/schema_rows.h"
#include "sim/store/system/system_catalog.h"

namespace penumbra::sim {

class Database::State {
  public:
    State(Release release, std::uint64_t seed)
        : catalog(system_catalog(release)),
          release_(release),
          ids_(seed),
          planner_(std::make_shared<Planner>(release)) {}

    Result<PlanPtr> plan(std::string_view cql, const Options& options) const {
        TRY(auto made, planner_->plan(cql, options.keyspace, catalog));
        TRY(made->check_values(options.values));
        return made;
    }

    Result<ResultSet> select(const SelectPlan& select, const Options& options) {
        const auto& table = *select.table;
        auto ids = ids_;  // a read leaves no trace
        if (!is_system_keyspace(table.keyspace)) return run_select(select, {catalog, replica, ids, options});
        if (!describes_schema(table)) return unsupported("{} without a cluster", table.cql_name());
        auto rows = schema_rows(table, catalog);
        return run_select(select, {catalog, rows, ids, options});
    }

    Result<ResultSet> write(const Plan& plan, const Options& options) {
        TRY(auto outcome, run_write(plan.write_request(options.values), {catalog, replica, ids_, options}));
        for (auto& [table, key, update] : outcome.mutations) {
            if (table->is_counter) add_counters(update, replica.find(table->id, key).get());
            replica.apply(*table, key, update);
        }
        return std::move(outcome.result);
    }

    Status change_schema(const Plan& plan, const Options& options) {
        TRY(run_ddl(*plan.statement, catalog, {release_, {}, plan.keyspace, ids_, options.now}));
        replica.keep_only(catalog);
        return ok();
    }

    Catalog catalog;
    Replica replica;

  private:
    Release release_;
    Ids ids_;
    std::shared_ptr<Planner> planner_;  // shared with copies; it checks each plan against the caller's catalog
};

Database::Database(Release release, std::uint64_t seed) : state_(std::make_unique<State>(release, seed)) {}

Database::Database(const Database& other) : state_(std::make_unique<State>(*other.state_)) {}

Database& Database::operator=(const Database& other) {
    if (this != &other) *state_ = *other.state_;
    return *this;
}

Database::~Database() = default;

Result<ResultSet> Database::execute(std::string_view cql, const Options& options) {
    TRY(const auto plan, state_->plan(cql, options));
    if (plan->select) return state_->select(*plan->select, options);
    if (plan->is_write()) return state_->write(*plan, options);
    const auto kind = plan->statement->kind;
    if (kind == cql::StatementKind::schema_change) {
        TRY(state_->change_schema(*plan, options));
    } else if (kind == cql::StatementKind::truncate) {
        TRY(const auto table, truncated_table(*plan->statement, state_->catalog, plan->keyspace));
        state_->replica.truncate(table->id);
    } else {
        return unsupported("{} without a cluster", plan->statement->verb);
    }
    return ResultSet();
}

Result<ResultSet> Database::read(std::string_view cql, const Options& options) const {
    TRY(const auto plan, state_->plan(cql, options));
    if (!plan->select) return fail(Errc::invalid_argument, "Database::read() runs only SELECT");
    return state_->select(*plan->select, options);
}

void Database::purge(std::int64_t now) {
    state_->replica.purge(state_->catalog, now / 1'000'000);
}

const Catalog& Database::catalog() const {
    return state_->catalog;
}

}  // namespace penumbra::sim
