#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/identity.h"
#include "cluster/session.h"
#include "schema/role_statement.h"

// What the proxy and RoleReplay share about a change of roles or grants for the second cluster.
namespace penumbra::schema {

/// The `statement` of a pending role change: `AS 'sender' ALTER ROLE app WITH HASHED PASSWORD = '…'`. That is no CQL,
/// so only RoleReplay can run it, which checks the sender's rights.
struct StoredRoleChange {
    std::string sender;
    std::string text;  ///< has no clear password
    /// The fingerprint of the sender's password on the first cluster. Empty if the operator has configured its login
    /// for the second one. It is stored as a comment before `text`.
    std::string fingerprint = {};

    static StoredRoleChange decode(std::string_view statement);
    std::string encode() const;
};

/// A digest of a password's hash. It is never empty.
std::string fingerprint_of(std::string_view hash);
/// The hash of a role's password. Empty if it has none, or if the session's user cannot read it now.
Task<std::string> read_hash(cluster::Session* session, std::string role, Deadline by);

/// What a cluster's response to a role statement means.
struct RoleOutcome {
    enum class Kind : std::uint8_t {
        applied,     ///< also if there was nothing to remove
        exists,      ///< the cluster has such a role or membership already
        lacks_role,  ///< or the resource
        foreign,     ///< RoleWatch has kept it from the cluster
        refused,
        login_refused,
        not_taken,  ///< the same statement may work later
    };
    Kind kind = Kind::applied;
    std::string why = {};  ///< has no password

    static RoleOutcome of(const RoleStatement& statement, const Result<Bytes>& reply);
};

}  // namespace penumbra::schema
