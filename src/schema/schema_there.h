#pragma once

#include <optional>
#include <string>

#include "cluster/session.h"
#include "cluster/topology.h"
#include "cql/ddl/translate.h"
#include "cql/protocol/error_message.h"
#include "runtime/task.h"
#include "schema/schema_changes.h"

namespace penumbra::schema {

/// How a schema change ended on the cluster that is not the primary.
struct MadeThere {
    SchemaChangeRecord record;
    /// It was not refused: the cluster was not reached, or takes nothing now. The same again may work.
    bool not_taken = false;
    bool is_login_refused = false;  ///< the reason for `not_taken`
    bool was_there = false;         ///< The cluster refused it because it already has the change.
    bool is_made() const {
        return record.outcome == SchemaChangeRecord::Outcome::same ||
               record.outcome == SchemaChangeRecord::Outcome::translated ||
               record.outcome == SchemaChangeRecord::Outcome::nothing;
    }
};

/// Nothing unless the reply is an ERROR frame.
std::optional<cql::ErrorCode> error_code(const Result<Bytes>& reply);
/// Whether a failure says nothing about the statement itself.
bool is_not_taken(const Result<Bytes>& reply);

/// Translates a statement for the session's cluster as it is now. `keyspace` completes the statement's names.
cql::ddl::Translation translate_for(const cluster::Session& there, cql::ddl::Options options, std::string_view text,
                                    std::string keyspace);
/// The record of a statement that has not been sent yet, with the outcome that it has if the cluster takes it.
SchemaChangeRecord record_of(std::string statement, const cql::ddl::Translation& translation);
/// The record of a statement that is kept from other people's objects.
SchemaChangeRecord withheld(std::string statement, std::string why);
cql::ddl::Dialect dialect_of(const cluster::Session& session);

/// Makes the change on the session's cluster, in its words (cql::ddl). `keyspace`: what completes its names, empty if
/// nothing. `timeout`: for each statement that it becomes. `node`, if given: see Session::send_to().
Task<MadeThere> make_there(cluster::Session* there, cql::ddl::Options options, std::string text, std::string keyspace,
                           Nanos timeout, std::optional<Endpoint>* node = nullptr);

/// Whether the reply to `sent` refuses options that the next translation with `options` leaves out.
bool refuses_options(const Result<Bytes>& reply, std::string_view sent, cql::ddl::Options& options);

/// Call it when `create` has made a table or view on both clusters, and both schemas show it. It replaces the defaults
/// of the session's cluster by what Options::origin has, and adds that to `record`. Returns whether it sent anything.
Task<bool> replace_defaults(cluster::Session* there, cql::ddl::Options options, const cql::Statement* create,
                            std::string keyspace, Nanos timeout, SchemaChangeRecord* record);

/// Runs a statement as it is written, and waits a few seconds at most until the nodes agree.
Task<Status> run_statement(cluster::Session* session, cluster::TopologyPtr topology, std::string text, Nanos timeout);

/// Whether the cluster refuses keyspaces without tablets. It requires SELECT on system.config. make_there() does not:
/// it learns the same from the refusal.
Task<Result<bool>> enforces_tablets(cluster::Session* session, Deadline by);

}  // namespace penumbra::schema
