#include "control/readiness/cluster_probe.h"

#include <fmt/format.h>

#include "cluster/clients.h"
#include "cluster/cluster.h"
#include "control/readiness/own_roles.h"
#include "cql/names/renamed_text.h"
#include "cql/protocol/error_message.h"
#include "cql/protocol/requests.h"
#include "cql/types/type.h"
#include "sync/pending/owed_frame.h"

namespace penumbra::control {

namespace {

Result<std::set<std::pair<std::string, std::string>>> built_names(const Result<cql::Rows>& rows) {
    if (!rows) return fail(rows.error());
    std::set<std::pair<std::string, std::string>> names;
    for (const auto row : rows.value()) names.emplace(text_of(row[0].bytes()), text_of(row[1].bytes()));
    return names;
}

Result<Preparation> preparation_in(BytesView reply) {
    TRY(const auto frame, cql::view_frame(reply, cql::Direction::response));
    TRY(const auto prepared, cql::decode_prepared(frame));
    Preparation found;
    for (const auto& column : prepared.result_metadata.columns) found.columns.emplace_back(column.name);
    return found;
}

class LiveProbe final : public ClusterProbe {
  public:
    explicit LiveProbe(cluster::Cluster& cluster) : cluster_(cluster), session_(cluster.session()) {}

    cql::SchemaPtr schema() const override { return cluster_.schema(); }
    std::string own_user() const override { return cluster_.options().pool.credentials.username; }
    std::string local_datacenter() const override {
        const auto topology = cluster_.topology();
        return topology ? topology->local_datacenter : std::string();
    }
    std::string for_operator(const std::string& statement) const override {
        return cql::for_operator(statement, cluster_.options().pool.keyspace_map.get());
    }

    bool is_slow() const override {
        const auto topology = cluster_.topology();
        if (!topology) return false;
        const auto slow = std::ranges::count_if(topology->nodes, [this](const auto& node) {
            return cluster_.options().pool.link->is_slow(node.endpoint, Shard::here().now());
        });
        return 2 * static_cast<std::size_t>(slow) > topology->local_node_count();
    }

    Task<Result<LoginProbe>> log_in(cluster::LoginPtr login, Deadline by) override {
        constexpr Nanos kAcceptanceKept = Seconds(60);
        std::erase_if(unlisted_, [&](const auto& one) { return Shard::here().now() - one.second > kAcceptanceKept; });
        LoginProbe probe;
        probe.is_accepted = unlisted_.contains(*login);
        if (!probe.is_accepted) {
            AWAIT_VALUE(const auto verdict, cluster_.pool().log_in(login, cluster_.newest_version(), by));
            probe.is_accepted = verdict.accepted;
            if (!verdict.accepted) {
                const auto refusal = sync::answer_of(verdict.frame);
                if (!refusal && !cluster::refuses_password(verdict.frame)) co_return fail(refusal.error());
            }
        }
        if (!probe.is_accepted || login->user.empty()) co_return probe;
        // Every user may list its own permissions, so the configured user needs no grant for this.
        const auto session = cluster_.session(login);
        auto rights = co_await cluster::read_own_rights(session.get(), login->user, by);
        if (!rights && (rights.error().code == Errc::timeout || has_code(rights.error(), cql::ErrorCode::overloaded))) {
            unlisted_.try_emplace(*login, Shard::here().now());
        } else {
            unlisted_.erase(*login);
        }
        if (rights) {
            probe.rights = std::move(rights).value();
        } else if (!has_code(rights.error(), cql::ErrorCode::invalid) &&
                   !has_code(rights.error(), cql::ErrorCode::unauthorized) &&
                   !has_code(rights.error(), cql::ErrorCode::server_error)) {
            co_return fail(rights.error());
        }
        co_return probe;
    }

    Task<Result<LoginProbe>> look_up(std::string user, Deadline by) override {
        LoginProbe probe;
        probe.is_accepted = !cluster_.authenticator();
        if (probe.is_accepted) co_return probe;
        auto read = co_await cluster::read_user_rights(session_.get(), user, by);
        if (!read && has_code(read.error(), cql::ErrorCode::unauthorized)) {
            co_return fail(
                Errc::conflict,
                fmt::format(
                    "its password is not known since the last restart, and {} cannot list its permissions. Connect a "
                    "client as that user, or grant the permissions that `penumbra check` prints for `roles diff`",
                    own_user()));
        }
        CO_TRY(probe.rights, std::move(read));
        probe.is_accepted = probe.rights.has_value();
        co_return probe;
    }

    Task<Result<RoleCatalog>> access(std::vector<cluster::LoginPtr> users, Deadline by) override {
        if (cluster_.is_down()) co_return fail(cluster_.why_down());
        // After an outage, the nodes answer before the control connection is back.
        if (!cluster_.is_connected()) co_return fail(Errc::unavailable, "Penumbra was still connecting to it");
        if (!cluster_.authenticator()) {
            RoleCatalog open;
            open.checks_passwords = open.checks_permissions = false;
            co_return open;
        }
        AWAIT_VALUE(auto catalog, read_access(session_.get(), own_user(), by));
        if (catalog.is_complete) co_return catalog;
        AWAIT_OK(own_roles_.add_to(&catalog, std::move(users), by));
        co_return catalog;
    }

    Task<Result<Preparation>> prepare(std::string text, Deadline by) override {
        Bytes request;
        cql::encode_prepare(request, {}, text);
        const std::string no_keyspace;
        AWAIT_VALUE(const auto reply, session_->send(std::move(request), no_keyspace, by));
        const auto prepared = sync::answer_of(reply);
        if (prepared) co_return preparation_in(reply);
        // A server checks permissions only after it has accepted the text.
        if (has_code(prepared.error(), cql::ErrorCode::unauthorized)) co_return Preparation{};
        const auto& error = prepared.error();
        if (has_code(error, cql::ErrorCode::syntax_error) || has_code(error, cql::ErrorCode::invalid) ||
            has_code(error, cql::ErrorCode::server_error))
            co_return Preparation{error.what};
        co_return fail(error);
    }

    Task<std::vector<NodeBuilds>> builds(Derived kind, Deadline by) override {
        std::vector<NodeBuilds> nodes;
        const auto topology = cluster_.topology();
        if (!topology) co_return nodes;
        // The column table_name of IndexInfo holds the keyspace.
        const auto select = fmt::format("SELECT {} FROM system.{}",
                                        kind == Derived::index ? "table_name, index_name" : "keyspace_name, view_name",
                                        cql::quote_identifier(build_table(kind)));
        std::vector<Task<Result<cql::Rows>>> reads;
        reads.reserve(topology->nodes.size());
        for (const auto& node : topology->nodes)
            reads.push_back(cluster::read_on_node(session_.get(), node.endpoint, select, by));
        const auto answers = co_await when_all(std::move(reads));
        for (std::size_t i = 0; i < answers.size(); ++i) {
            const auto& node = topology->nodes[i];
            nodes.push_back(
                {to_string(node.endpoint), node.datacenter == topology->local_datacenter, built_names(answers[i])});
        }
        co_return nodes;
    }

    Task<Result<ServerSettings>> settings(Deadline by) override {
        cluster::QueryOptions options;
        options.consistency = cql::Consistency::one;
        options.by = by;
        const std::string table = session_->is_scylla() ? "system.config" : "system_views.settings";
        auto read = co_await session_->execute("SELECT name, value FROM " + table, {}, options);
        ServerSettings found;
        if (!read &&
            (has_code(read.error(), cql::ErrorCode::invalid) || has_code(read.error(), cql::ErrorCode::unauthorized)))
            co_return found;
        CO_TRY(const auto rows, std::move(read));
        for (const auto row : rows) found.emplace(text_of(row[0].bytes()), text_of(row[1].bytes()));
        co_return found;
    }

    Task<Result<TimeZones>> time_zones(Deadline by) override {
        // A stalled node must not use up the time of the gate. Its zone changes only with a restart.
        if (!zones_.empty()) by = by.or_sooner(Deadline::in(Shard::here().clock(), Seconds(1)));
        AWAIT_VALUE(zones_, read_time_zones(session_.get(), zones_, by));
        co_return zones_;
    }

  private:
    cluster::Cluster& cluster_;
    std::unique_ptr<cluster::Session> session_;
    /// When the cluster accepted a login whose rights it was too slow to list. Only the listing is repeated.
    std::map<cluster::Login, SteadyTime> unlisted_;
    OwnRoles own_roles_{cluster_};
    TimeZones zones_;
};

}  // namespace

std::unique_ptr<ClusterProbe> probe_of(cluster::Cluster& cluster) {
    return std::make_unique<LiveProbe>(cluster);
}

}  // namespace penumbra::control
