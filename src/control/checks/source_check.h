#pragma once

#include <optional>
#include <string>
#include <vector>

#include "control/audit_log.h"
#include "control/checks/left_behind.h"
#include "control/coordinator_options.h"
#include "control/schema_adjuster.h"

namespace penumbra::control {

/// Whether the source can be switched off.
struct FinishReport {
    std::vector<Remaining> left;
    bool served_without_source = false;  ///< it is retired, or --phase is target_only: it is asked nothing any more
    bool can_retire = false;             ///< no row follows --phase, so the source can go without a restart
    ClusterStatus source = {};
    ClusterStatus target = {};
    bool can_go() const { return left.empty(); }
};

/// Finds what the source has and no migration has moved. Lives on the control shard.
class SourceCheck {
  public:
    SourceCheck(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book,
                const SchemaAdjuster& adjuster, AuditLog& audit)
        : options_(options), surroundings_(surroundings), book_(book), adjuster_(adjuster), audit_(audit) {}

    Task<FinishReport> finish(routing::RouterPtr router);
    /// Errc::conflict when --phase jumps to the target past rows that only the source has.
    Task<Status> check_default_phase(std::optional<routing::Phase> before, Migrations migrations);

  private:
    /// What the primary of the new default phase lacks of the rows outside migrations, or an empty text.
    Task<std::string> lacking_on_new_primary(routing::Phase before, Migrations migrations);
    Task<bool> has_no_default_rows(routing::Side side, const Migrations* migrations);
    /// Sets ServiceRecord::has_default_rows.
    Task<void> note_default_shadowing(std::optional<routing::Phase> before, const Migrations* migrations);
    Task<std::vector<Remaining>> left_on_source(Migrations migrations);

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    Book& book_;
    const SchemaAdjuster& adjuster_;
    AuditLog& audit_;
    Log log_{"control"};
};

}  // namespace penumbra::control
