#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "cluster/identity.h"
#include "cql/types/uuid.h"
#include "routing/phase.h"

namespace penumbra::schema {

/// What a pending change needs to run as its client.
struct SentChange {
    std::string text;         ///< of a role change, with its password
    cluster::LoginPtr login;  ///< on the cluster that lacks the change
};

/// A schema change, a role change or a TRUNCATE that one cluster is being asked for and the other one has not got yet.
struct OwedSchemaChange {
    enum class State : std::uint8_t {
        asked,    ///< the primary was asked; whether it did it is not known here yet
        owed,     ///< the primary has it, the other cluster has not
        refused,  ///< the other cluster refused it: an operator has to act there
    };
    std::uint64_t id = 0;  ///< grows: the order in which the primary was asked
    routing::Side to = routing::Side::target;
    std::string statement;  ///< names data centres as the source does
    std::string keyspace;   ///< completes its names
    std::int64_t at = 0;    ///< wall clock, microseconds
    State state = State::asked;
    std::string error;
    /// The table that it is about, as each cluster had it before; nil where there was none or it is not known.
    cql::Uuid primary_table, other_table;
    /// Who created the keyspace or table on the primary: a StoredRoleChange without text. Empty for other changes.
    std::string creator;
    bool in_flight = false;  ///< a client's request sees to it; not stored
    /// Only in the process that got the statement from its client; not stored.
    std::shared_ptr<const SentChange> sent = nullptr;

    /// See StoredRoleChange.
    bool is_role_change() const { return statement.starts_with("AS '"); }
    /// Whether it is an unconfirmed DROP of a table or of columns, and has the id of the other cluster's table. A fleet
    /// stores it before the primary is asked. Repeating it is harmless, because it spares what was created since.
    bool is_unconfirmed_drop() const;
    bool operator==(const OwedSchemaChange&) const = default;
};
bool has_role_change(std::span<const OwedSchemaChange> changes, routing::Side to);
std::string_view to_string(OwedSchemaChange::State state);
Result<OwedSchemaChange::State> parse_owed_state(std::string_view text);

}  // namespace penumbra::schema
