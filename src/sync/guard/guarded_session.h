#pragma once

#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/session.h"
#include "sync/guard/write_guard.h"

namespace penumbra::sync {

/// A cluster as background work sees it: a read must be a SELECT, and a write requires a permit of the WriteGuard.
/// A view of a cluster::Session, which documents the members. Lives on the shard of that session.
class GuardedSession {
  public:
    GuardedSession(cluster::Session& session) : session_(&session) {}  // NOLINT(google-explicit-constructor)

    /// Errc::internal for any other statement.
    Task<Result<cql::Rows>> select(std::string text, std::vector<cql::Cell> values,
                                   cluster::QueryOptions options) const;
    /// The same for a QUERY frame, on `node` if it names one.
    ///
    /// A frame with `now_in_seconds` must read a token range at LOCAL_ONE. Any other read can start a read repair,
    /// which would delete everything that looks expired.
    Task<Result<cql::Rows>> select_frame(std::optional<Endpoint> node, Bytes frame, Deadline by) const;

    Task<Result<cql::Rows>> write(WritePermit, std::string text, std::vector<cql::Cell> values,
                                  cluster::QueryOptions options) const {
        return session_->execute(std::move(text), std::move(values), std::move(options));
    }
    Task<Status> batch(WritePermit, std::vector<cluster::BoundStatement> statements,
                       cluster::QueryOptions options) const {
        return session_->batch(std::move(statements), std::move(options));
    }
    Task<Result<Bytes>> send_to(WritePermit, std::optional<Endpoint>* node, const cluster::PartitionName* partition,
                                Bytes frame, std::string keyspace, Deadline by) const {
        return session_->send_to(node, partition, std::move(frame), std::move(keyspace), by);
    }

    Task<Result<Bytes>> prepare(std::string text, std::string keyspace, std::optional<Endpoint> node,
                                Deadline by) const {
        return session_->prepare(std::move(text), std::move(keyspace), node, by);
    }
    cql::SchemaPtr schema() const { return session_->schema(); }
    Task<Result<cql::SchemaPtr>> schema_as_of(SteadyTime when, Deadline by) const {
        return session_->schema_as_of(when, by);
    }
    Task<Result<cql::SchemaPtr>> schema_anew() const { return session_->schema_anew(); }
    std::string release_version() const { return session_->release_version(); }
    cql::ProtocolVersion protocol() const { return session_->protocol(); }
    bool is_scylla() const { return session_->is_scylla(); }
    std::vector<cql::Token> ring() const { return session_->ring(); }
    std::vector<Endpoint> all_nodes() const { return session_->all_nodes(); }
    cluster::Session::LocalReplicas local_replicas(std::string_view keyspace, cql::Token token) const {
        return session_->local_replicas(keyspace, token);
    }
    Task<cluster::Session::LocalReplicas> find_replicas(std::string keyspace, std::string table,
                                                        cql::Token token) const {
        return session_->find_replicas(std::move(keyspace), std::move(table), token);
    }
    bool has_remote_writers() const { return session_->has_remote_writers(); }
    std::set<std::string> remote_datacenters(std::string_view keyspace, cql::Token token) const {
        return session_->remote_datacenters(keyspace, token);
    }

  private:
    cluster::Session* session_;
};

}  // namespace penumbra::sync
