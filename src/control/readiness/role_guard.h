#pragma once

#include <string>
#include <vector>

#include "control/readiness/readiness.h"
#include "runtime/gate.h"
#include "schema/context.h"
#include "schema/role_statement.h"

namespace penumbra::control {

/// Implements schema::RoleWatch: decides what the target gets of a client's role statement, and records what both
/// clusters have applied. Control shard.
class RoleGuard {
  public:
    /// `timeout` bounds the reads of one cluster for a statement.
    RoleGuard(Readiness& readiness, const Book& book, Nanos timeout)
        : readiness_(readiness), rights_(readiness.rights()), book_(book), timeout_(timeout) {}

    Task<Result<std::vector<std::string>>> admit(std::string text);
    Task<Unit> note(schema::AppliedRoleChange applied);
    /// Call it before the store closes.
    Task<void> stop();

  private:
    /// Whether the stored records admit the statement, so that no cluster has to be read.
    bool is_plainly_ours(const schema::RoleStatement& statement) const;
    Task<Status> read(routing::Side side);
    /// Why the target must not get the statement. Empty if it may.
    std::string refusal(const schema::RoleStatement& statement, const OwnPart& ours) const;
    /// The REVOKE, and one for each narrower grant that the target may have got in place of the wide one.
    std::vector<std::string> revocations(const schema::RoleStatement& statement, const OwnPart& ours,
                                         bool knows_source) const;
    Task<bool> is_accepted_by_both(const schema::RoleStatement* statement);
    void note_grants(const schema::RoleStatement& statement, RoleRecord& record) const;

    Readiness& readiness_;
    RightsCheck& rights_;
    const Book& book_;
    const Nanos timeout_;
    Log log_{"control"};
    Gate gate_;
};

}  // namespace penumbra::control
