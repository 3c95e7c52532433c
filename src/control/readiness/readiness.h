#pragma once

#include <array>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "control/readiness/guardrails.h"
#include "control/readiness/index_gate.h"
#include "control/readiness/remembering_probe.h"
#include "control/readiness/rights_check.h"
#include "control/readiness/statement_gate.h"
#include "control/readiness/user_gate.h"
#include "control/roles/role_copy.h"
#include "proxy/client/client_identity.h"
#include "schema/accepted_losses.h"
#include "sync/jobs/write_samples.h"

namespace penumbra::control {

/// Decides whether a cluster can serve the applications of some tables: the gates users_ready, statements_ready and
/// indexes_built. Control shard.
class Readiness {
  public:
    static constexpr std::array kGates{MoveGate::users_ready, MoveGate::statements_ready, MoveGate::indexes_built};

    Readiness(const proxy::Usage& usage, std::unique_ptr<ClusterProbe> source, std::unique_ptr<ClusterProbe> target,
              proxy::LoginPolicy logins = {})
        : usage_(usage), logins_(std::move(logins)), source_(std::move(source)), target_(std::move(target)) {}

    ClusterProbe& probe(routing::Side side) { return side == routing::Side::source ? *source_ : *target_; }

    /// What the gates ask in place of probe().
    RememberingProbe& answers(routing::Side side) { return side == routing::Side::source ? of_source_ : of_target_; }
    void forget_answers();

    RightsCheck& rights() { return rights_; }

    /// For `roles copy`.
    RoleCopy::Knowledge role_knowledge(Nanos timeout);

    void set_logins(proxy::LoginPolicy logins) { logins_ = std::move(logins); }
    void accept(schema::AcceptedLosses accepted) { accepted_ = std::move(accepted); }
    /// The setting usage-window.
    void set_window(Nanos window) { window_ = window; }
    Nanos window() const { return window_; }
    /// judge() then waits a moment for the comparison of the writes that were sampled before it.
    void set_samples(std::shared_ptr<sync::WriteSamples> samples) { samples_ = std::move(samples); }
    /// In the order of kGates. Verdicts are kept, so a call that runs out of time leaves less for the next one.
    Task<std::vector<GateResult>> judge(routing::Side next_primary, std::set<proxy::UsedTable> tables, Nanos timeout);
    /// The same with the answers that the clusters have given since forget_answers().
    Task<std::vector<GateResult>> judge_again(routing::Side next_primary, std::set<proxy::UsedTable> tables,
                                              Nanos timeout, UserGate::Change change = UserGate::Change::failover);
    /// See stricter_limits().
    Task<Result<std::vector<std::string>>> compare_limits(routing::Side next_primary, std::set<proxy::UsedTable> tables,
                                                          Deadline by);
    /// See wrong_clocks().
    std::string client_clocks() const;
    /// Those of the tables that got a conditional write within the window.
    std::vector<const cql::Table*> with_conditions(std::vector<const cql::Table*> tables) const;

  private:
    struct Gates {
        Gates(routing::Side side, RememberingProbe& next, ClusterProbe& current)
            : users(side, next, current),
              statements(side, next, current),
              guardrails(side, next, current),
              indexes(side, next) {}
        UserGate users;
        StatementGate statements;
        Guardrails guardrails;
        IndexGate indexes;
    };

    /// The part of users_ready about rights that a user would gain.
    Task<GateResult> judge_new_rights(routing::Side next_primary, std::set<proxy::UsedTable> tables, Deadline by);
    /// The part of statements_ready about times without a zone. It asks nobody if the tables have no timestamps.
    Task<GateResult> judge_time_zones(std::set<proxy::UsedTable> tables, Deadline by);
    /// For a user whose password is not known. A login without tokens stands for its name alone.
    proxy::Logins logins_by_name(const std::string& user) const;

    const proxy::Usage& usage_;
    proxy::LoginPolicy logins_;
    std::unique_ptr<ClusterProbe> source_;
    std::unique_ptr<ClusterProbe> target_;
    RememberingProbe of_source_{*source_};
    RememberingProbe of_target_{*target_};
    Gates to_source_{routing::Side::source, of_source_, of_target_};
    Gates to_target_{routing::Side::target, of_target_, of_source_};
    RightsCheck rights_{usage_, {&of_source_, &of_target_}, logins_};
    std::shared_ptr<sync::WriteSamples> samples_;
    schema::AcceptedLosses accepted_;
    Nanos window_ = Seconds(86400);
};

std::set<proxy::UsedTable> used_names(const std::vector<const cql::Table*>& tables);

}  // namespace penumbra::control
