#include "cluster/control_connection.h"

#include <fmt/format.h>

#include "cluster/refused_services.h"
#include "cql/protocol/error_message.h"
#include "cql/protocol/requests.h"

namespace penumbra::cluster {

void ControlConnection::adopt(std::unique_ptr<Connection> connection, Connection::Owner& owner) {
    connection_ = std::move(connection);
    connection_->set_owner(&owner);
    options_.pool.link->greeted(Shard::here().clock().now(), connection_->handshake_time());
}

void ControlConnection::drop() {
    if (!connection_) return;
    connection_->set_owner(nullptr);
    Shard::here().dispose(std::move(connection_));
}

Task<Result<cql::Rows>> ControlConnection::read(std::string text) {
    // The connection may be replaced while we wait: its answer is awaited on the one that was asked.
    if (!is_open())
        co_return fail(Errc::unavailable,
                       fmt::format("no control connection to the {} cluster", options_.pool.cluster));
    AWAIT_VALUE(auto reply, connection_->query(text, Deadline::in(Shard::here().clock(), options_.request_timeout)));
    co_return cql::Rows::from_response(reply);
}

Task<Status> ControlConnection::check_login() {
    if (!options_.refuse_certificate_login) co_return ok();
    if (!connection_->ignores_password()) {
        if (connection_->authenticator()) co_return ok();
        // Cassandra and ScyllaDB answer this to every role, and to nobody who has none.
        const auto roles = co_await read("LIST ROLES");
        if (!roles && roles.error().code != Errc::server) co_return fail(roles.error());
        if (!roles) co_return ok();
    }
    co_return fail(
        Errc::conflict,
        fmt::format("it authenticates Penumbra by its certificate (--{0}-tls.cert) and checks no password, so every "
                    "application would act as the certificate's role. Enable PasswordAuthenticator, connect without "
                    "a certificate, or allow this with --{0}-shared-role",
                    options_.pool.cluster));
}

Task<Status> ControlConnection::check_keyspace_names() {
    const auto keyspaces = co_await read("SELECT keyspace_name FROM system_schema.keyspaces");
    // Cassandra 2 has no such table, and the TopologyReader refuses it with a better reason.
    if (!keyspaces && keyspaces.error().code == Errc::server) co_return ok();
    CO_TRY(keyspaces);
    for (const auto row : keyspaces.value()) {
        CO_TRY(check_service(std::string(text_of(row["keyspace_name"].bytes()))));
    }
    co_return ok();
}

Task<Status> ControlConnection::register_for_events() {
    Bytes request;
    cql::RequestHead head;
    head.version = connection_->options().version;
    std::vector<std::string_view> events{"TOPOLOGY_CHANGE", "STATUS_CHANGE", "SCHEMA_CHANGE"};
    const bool has_links = !options_.routes.private_links.empty();
    if (has_links) events.push_back(kRoutesEvent);
    cql::encode_register(request, head, events);
    AWAIT_VALUE(const auto reply,
                connection_->call(std::move(request), Deadline::in(Shard::here().clock(), options_.request_timeout)));
    CO_TRY(const auto frame, cql::view_frame(reply, cql::Direction::response));
    if (frame.header.opcode == cql::Opcode::error) {
        CO_TRY(const auto message, cql::decode_error(frame));
        if (has_links && message.code == cql::ErrorCode::protocol_error) {
            co_return fail(Errc::conflict,
                           fmt::format("client-routes in --{}-routes requires ScyllaDB 2026.1 or later ({})",
                                       options_.pool.cluster, message.message));
        }
        co_return fail(cql::to_error(message).in("REGISTER"));
    }
    co_return ok();
}

}  // namespace penumbra::cluster
