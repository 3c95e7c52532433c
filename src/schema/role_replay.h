#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>

#include "base/log.h"
#include "schema/context.h"
#include "schema/owed_schema.h"
#include "schema/role_change.h"

namespace penumbra::schema {

/// Applies pending role changes for SchemaKeeper.
///
/// - A change runs as its sender while this process has that login. Otherwise Penumbra's user runs it with the hash of
///   its password. That requires a role there with the sender's name and password, and with the right to run it.
/// - A refused change that affects logins stays pending, and so do the later changes that name its role. It ends when
///   a retry succeeds or a later change replaces it. Any other refusal is only reported: `users_ready` finds its
///   effect.
class RoleReplay {
  public:
    explicit RoleReplay(const Context& context) : context_(context) {}

    /// Settles the change or stores its refusal. Returns false if it has to be tried again before any later one.
    Task<bool> apply(OwedSchemaChange change);
    /// Gives a client its permissions on a keyspace or table that Penumbra's user has just created for it. That
    /// requires a role there with the client's name and password, which may create the object.
    Task<Status> grant_created(const OwedSchemaChange* change, SchemaObject created) const;

  private:
    /// The parts of one pending change.
    struct Parts {
        explicit Parts(const OwedSchemaChange& change)
            : stored(StoredRoleChange::decode(change.statement)), statement(RoleStatement::parse(stored.text)) {}
        StoredRoleChange stored;
        RoleStatement statement;
    };

    bool is_replaced(const OwedSchemaChange& change, const RoleStatement& statement) const;
    bool is_held(const OwedSchemaChange& change, const Parts& parts) const;
    /// The hash that the first cluster has now, if no pending change explains it. Otherwise it is empty.
    Task<std::string> read_newer_hash(const OwedSchemaChange* change, const RoleStatement* statement) const;
    /// Sends what RoleWatch admits for the change, and tells it of a success.
    Task<RoleOutcome> send_admitted(const OwedSchemaChange* change, const Parts* parts) const;
    /// `hashes` gets those of a clear password that it has set.
    Task<RoleOutcome> send(const OwedSchemaChange* change, const Parts* parts,
                           std::array<std::string, 2>* hashes) const;
    Task<RoleOutcome> send_hashed(const OwedSchemaChange* change, cluster::Session* session, std::string text) const;
    /// Returns when a restart or the next leader would find this error.
    Task<void> store_error(OwedSchemaChange change, std::string error) const;
    Task<void> conclude(OwedSchemaChange change, const Parts* parts, RoleOutcome outcome);
    void report(const OwedSchemaChange& change, SchemaChangeRecord::Outcome outcome, std::string why) const;
    Deadline deadline() const { return Deadline::in(Shard::here().clock(), context_.request_timeout); }

    const Context& context_;
    std::map<std::uint64_t, int> refused_logins_;  ///< by change
    Log log_{"schema"};
};

}  // namespace penumbra::schema
