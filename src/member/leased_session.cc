#include "member/leased_session.h"

namespace penumbra::member {

namespace {

class LeasedSession final : public cluster::Session {
  public:
    LeasedSession(std::unique_ptr<Session> session, std::shared_ptr<const proxy::Standing> standing)
        : session_(std::move(session)), standing_(std::move(standing)), term_(standing_->mark().term) {}

    Task<Result<cql::Rows>> execute(std::string text, std::vector<cql::Cell> values,
                                    cluster::QueryOptions options) override {
        return leased(session_->execute(std::move(text), std::move(values), std::move(options)));
    }
    Task<Status> batch(std::vector<cluster::BoundStatement> statements, cluster::QueryOptions options) override {
        return leased(session_->batch(std::move(statements), std::move(options)));
    }
    Task<Result<Bytes>> send(Bytes frame, std::string keyspace, Deadline by) override {
        return leased(session_->send(std::move(frame), std::move(keyspace), by));
    }
    Task<Result<Bytes>> send_to(std::optional<Endpoint>* node, const cluster::PartitionName* partition, Bytes frame,
                                std::string keyspace, Deadline by) override {
        return leased(session_->send_to(node, partition, std::move(frame), std::move(keyspace), by));
    }
    Task<Result<Bytes>> prepare(std::string text, std::string keyspace, std::optional<Endpoint> node,
                                Deadline by) override {
        return session_->prepare(std::move(text), std::move(keyspace), node, by);
    }
    cql::SchemaPtr schema() const override { return session_->schema(); }
    Task<Result<cql::SchemaPtr>> schema_as_of(SteadyTime when, Deadline by) override {
        return session_->schema_as_of(when, by);
    }
    Task<Result<cql::SchemaPtr>> schema_anew() override { return session_->schema_anew(); }
    std::vector<cql::Token> ring() const override { return session_->ring(); }
    std::vector<Endpoint> all_nodes() const override { return session_->all_nodes(); }
    std::string release_version() const override { return session_->release_version(); }
    cql::ProtocolVersion protocol() const override { return session_->protocol(); }
    bool is_scylla() const override { return session_->is_scylla(); }
    std::map<std::string, std::set<std::string>> racks() const override { return session_->racks(); }
    LocalReplicas local_replicas(std::string_view keyspace, cql::Token token) const override {
        return session_->local_replicas(keyspace, token);
    }
    Task<LocalReplicas> find_replicas(std::string keyspace, std::string table, cql::Token token) override {
        return session_->find_replicas(std::move(keyspace), std::move(table), token);
    }
    bool has_remote_writers() const override { return session_->has_remote_writers(); }
    std::set<std::string> remote_datacenters(std::string_view keyspace, cql::Token token) const override {
        return session_->remote_datacenters(keyspace, token);
    }

  private:
    /// A task does nothing until it is awaited.
    template <class R>
    Task<R> leased(Task<R> request) const {
        if (!standing_->leads() || standing_->mark().term != term_)
            co_return fail(Errc::unavailable, "this proxy has lost the leader lease");
        auto result = co_await std::move(request);
        co_return result;
    }

    const std::unique_ptr<Session> session_;
    const std::shared_ptr<const proxy::Standing> standing_;
    const std::uint64_t term_;
};

}  // namespace

std::unique_ptr<cluster::Session> leased_session(std::unique_ptr<cluster::Session> session,
                                                 std::shared_ptr<const proxy::Standing> standing) {
    return std::make_unique<LeasedSession>(std::move(session), std::move(standing));
}

}  // namespace penumbra::member
