#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "control/checks/gate_facts.h"
#include "control/model/scope_check.h"
#include "control/state_watch.h"
#include "cql/schema/schema.h"
#include "proxy/stats/refused_texts.h"

namespace penumbra::control {

enum class Verdict : std::uint8_t {
    good,
    advice,   ///< worth knowing; nothing has to be done
    problem,  ///< a migration would not begin, or not end
};
std::string_view to_string(Verdict verdict);

/// One thing that an operator wants to know before anything moves.
struct Finding {
    std::string about;
    Verdict verdict = Verdict::good;
    std::string detail;
};

/// Statements that one cluster takes and the other refuses. They are seen only while writes or reads go to both.
/// `gate` is statements_ready for `next_primary`.
Finding about_statements(std::vector<proxy::RefusedText> refused, routing::Side next_primary, const GateResult& gate);

/// Tables of the source that are in no migration's scope, as keyspace.table.
std::vector<std::string> unclaimed_tables(const cql::Schema& source, const Migrations& migrations,
                                          const routing::TenantColumns& tenant_column);

/// `penumbra check`: whether a migration could begin now, and what else is worth knowing before. Changes nothing. Lives
/// on the control shard.
class Preflight {
  public:
    Preflight(const CoordinatorOptions& options, const Surroundings& surroundings, const Book& book,
              const SchemaAdjuster& adjuster, GateFacts& facts, const StateWatch& watch)
        : options_(options),
          surroundings_(surroundings),
          book_(book),
          adjuster_(adjuster),
          facts_(facts),
          watch_(watch) {}

    /// A retired cluster may be switched off, so only the other one is checked then.
    Task<std::vector<Finding>> run(std::optional<routing::Side> retired);

  private:
    /// About the nodes of the clusters that respond, and about what the target already holds.
    Task<std::vector<Finding>> advise_on_clusters();

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    const Book& book_;
    const SchemaAdjuster& adjuster_;
    GateFacts& facts_;
    const StateWatch& watch_;
};

}  // namespace penumbra::control
