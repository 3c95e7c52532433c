#include <algorithm>

#include <fmt/format.h>

#include "base/inject.h"
#include "cluster/connection.h"
#include "cluster/resolver.h"
#include "cql/protocol/requests.h"
#include "cql/protocol/response_peeks.h"
#include "cql/types/type.h"

// How a connection begins: OPTIONS, STARTUP, AUTH_RESPONSEs, USE (native_protocol_v5.spec 4.1 and 4.2).
namespace penumbra::cluster {

namespace {

/// The node's own words, for whom it refuses; its code in `detail`.
Status refused_by(const cql::FrameView& frame) {
    TRY(const auto message, cql::decode_error(frame));
    return fail(Errc::server, std::string(message.message), static_cast<std::int32_t>(message.code));
}

/// OPTIONS in clear met no answer in CQL: what a port that wants TLS does. Some say so by an alert, most hang up.
/// Dialer::connect_to_any() looks for these words.
Error unanswered(const Error& why, const ConnectionOptions& options, const Endpoint& peer) {
    if (options.tls || (why.code != Errc::closed && why.code != Errc::malformed)) return why;
    return {why.code, fmt::format("{} did not respond with CQL ({})", to_string(peer), why.what)};
}

/// `options` is the caller's until the answer.
Task<Result<std::unique_ptr<Stream>>> dial(Endpoint node, const ConnectionOptions* options, Deadline by) {
    std::vector<Endpoint> addresses(1, node);
    TlsNames names;
    if (const auto& route = options->route) {
        AWAIT_VALUE(addresses, options->resolver->addresses_of(route->address));
        names = {route->address.host, route->server_name};
    }
    for (std::size_t i = 0;; ++i) {
        const auto fd = co_await penumbra::connect(addresses[i], by, options->source_port, options->stop);
        if (fd) co_return std::make_unique<Stream>(fd.value(), addresses[i], options->tls, names);
        if (i + 1 == addresses.size() || by.passed(Shard::here().now())) co_return fail(fd.error());
    }
}

/// Before the login, the response is an ERROR. That does as well.
Task<Status> ask_options(Connection* connection, Deadline by) {
    Bytes request;
    cql::encode_options(request, {.version = connection->options().version});
    const auto response = co_await connection->call(std::move(request), by);
    if (!response) co_return fail(response.error());
    co_return ok();
}

Task<void> run_step(Task<Status> step, Status* result, OneShot<Unit> ended) {
    *result = co_await std::move(step);
    ended.set(Unit{});
}

/// Runs a step of the handshake, and returns the connection if the step succeeds. ConnectionOptions::stop closes the
/// connection, which fails the step.
Task<Result<std::unique_ptr<Connection>>> until_stopped(std::unique_ptr<Connection> connection, Task<Status> step) {
    Status result = ok();
    const OneShot<Unit> wake;
    Gate running;
    running.spawn(run_step(std::move(step), &result, wake));
    if (auto* stop = connection->options().stop) stop->on_request(wake);
    co_await wake;
    if (running.holders() > 0) connection->close({Errc::shutting_down, "stopping"});
    co_await running.drained();
    if (result) co_return std::move(connection);
    Shard::here().dispose(std::move(connection));
    co_return fail(std::move(result).error());
}

}  // namespace

Task<Result<std::unique_ptr<Connection>>> Connection::greet(Endpoint to, ConnectionOptions options, Deadline by) {
    AWAIT_VALUE(auto stream, dial(to, &options, by));
    auto connection = std::make_unique<Connection>(std::move(stream), options, nullptr);
    connection->stands_for(to);
    auto starting = connection->start_up(by);
    co_return co_await until_stopped(std::move(connection), std::move(starting));
}

Task<Result<std::unique_ptr<Connection>>> Connection::open(Endpoint to, ConnectionOptions options, Owner* owner,
                                                           Deadline by) {
    AWAIT_VALUE(auto connection, greet(to, std::move(options), by));
    auto ready = co_await finish_opening(std::move(connection), by);
    if (ready) ready.value()->set_owner(owner);
    co_return ready;
}

Task<Result<std::unique_ptr<Connection>>> Connection::finish_opening(std::unique_ptr<Connection> greeted, Deadline by) {
    auto entering = greeted->enter(by);
    return until_stopped(std::move(greeted), std::move(entering));
}

Task<Result<std::unique_ptr<Connection>>> Connection::pass_queue(std::unique_ptr<Connection> greeted, Deadline by) {
    auto asking = ask_options(greeted.get(), by);
    return until_stopped(std::move(greeted), std::move(asking));
}

Task<Status> Connection::enter(Deadline by) {
    AWAIT_OK(log_in(by));
    AWAIT_OK(check_membership(by));
    co_return co_await use_keyspace(options_.keyspace, by);
}

Task<Status> Connection::start_up(Deadline by) {
    cql::RequestHead head;
    head.version = options_.version;
    Bytes asking;
    cql::encode_options(asking, head);
    const auto& clock = Shard::here().clock();
    auto began = clock.now();
    auto asked = co_await call(std::move(asking), by);
    handshake_time_ = clock.now() - began;
    if (!asked) co_return fail(unanswered(asked.error(), options_, peer()));
    CO_TRY(const auto offered, std::move(asked));
    CO_TRY(const auto offer, cql::view_frame(offered, cql::Direction::response));
    if (offer.header.opcode == cql::Opcode::error) co_return refused_by(offer);
    CO_TRY(auto supported, read_supported(offer));
    supported_ = std::move(supported);

    cql::StringPairs startup{{"CQL_VERSION", "3.0.0"}, {"DRIVER_NAME", kDriverName}, {"DRIVER_VERSION", options_.mark}};
    startup.insert(startup.end(), options_.startup.begin(), options_.startup.end());
    tablets_ = supported_.tablets_routing;
    if (tablets_) startup.emplace_back("TABLETS_ROUTING_V1", "");
    const auto compression = options_.compression;
    const bool compressed = compression != cql::Compression::none && cql::may_agree(head.version, compression) &&
                            supported_.offers(cql::to_string(compression));
    const auto agreed = compressed ? compression : cql::Compression::none;
    if (compressed) startup.emplace_back("COMPRESSION", cql::to_string(compression));
    // Of v3 and v4 the answer itself may be compressed; of v5 it is the last plain envelope.
    const bool segments = head.version == cql::ProtocolVersion::v5;
    if (!segments) reader_.agree(head.version, agreed);
    Bytes request;
    cql::encode_startup(request, head, startup);
    began = clock.now();
    auto sent = co_await call(std::move(request), by);
    handshake_time_ = std::min<Nanos>(handshake_time_, clock.now() - began);
    CO_TRY(const auto reply, std::move(sent));
    CO_TRY(const auto frame, cql::view_frame(reply, cql::Direction::response));
    if (frame.header.opcode != cql::Opcode::error) {
        if (segments) reader_.agree(head.version, agreed);
        stream_->seal();
        writer_.agree(head.version, agreed);
        // A node reports a corrupt frame on stream 0. A request on that stream would take the error for its refusal.
        ids_.retire_zero();
        // Heartbeats start here, because a v5 node reads a plain OPTIONS behind STARTUP as a corrupt segment.
        if (open_) check_silence_soon();
    }
    switch (frame.header.opcode) {
        case cql::Opcode::ready:
            co_return ok();
        case cql::Opcode::authenticate: {
            CO_TRY(const auto authenticator, cql::decode_authenticate(frame));
            authenticator_ = std::string(authenticator);
            co_return ok();
        }
        case cql::Opcode::error:
            co_return refused_by(frame);
        default:
            co_return fail(Errc::malformed, fmt::format("{} responded to STARTUP with {}", to_string(peer()),
                                                        cql::to_string(frame.header.opcode)));
    }
}

bool Connection::ignores_password() const {
    // Cassandra 5.0 sends AUTHENTICATE all the same. Its password fallback is for connections without a certificate.
    return options_.has_certificate && authenticator_ && authenticator_->find("MutualTls") != std::string::npos;
}

Status Connection::check_takes_passwords() const {
    if (!ignores_password() && (authenticator_ || !options_.has_certificate)) return ok();
    return fail(Errc::server,
                fmt::format("{} checks no password on connections with Penumbra's certificate", to_string(peer())),
                static_cast<std::int32_t>(cql::ErrorCode::bad_credentials));
}

Task<Status> Connection::log_in(Deadline by) {
    if (options_.is_for_client) {
        CO_TRY(check_takes_passwords());
    }
    if (!authenticator_) co_return ok();
    if (!options_.login && ignores_password()) options_.login = plain_login({});
    if (!options_.login) {
        co_return fail(Errc::invalid_argument,
                       fmt::format("{} requires a user name and password ({}). Configure them for this cluster",
                                   to_string(peer()), *authenticator_));
    }
    for (const auto& token : options_.login->tokens) {
        AWAIT_VALUE(const auto answer, authenticate(token, by));
        CO_TRY(const auto frame, cql::view_frame(answer, cql::Direction::response));
        if (frame.header.opcode == cql::Opcode::auth_success) co_return ok();
        if (frame.header.opcode == cql::Opcode::error) co_return refused_by(frame);
        if (frame.header.opcode != cql::Opcode::auth_challenge) {
            co_return fail(Errc::malformed, fmt::format("{} responded to AUTH_RESPONSE with {}", to_string(peer()),
                                                        cql::to_string(frame.header.opcode)));
        }
    }
    co_return fail(Errc::unsupported,
                   fmt::format("{} ({}) requires more authentication steps than the login of '{}' provides",
                               to_string(peer()), *authenticator_, options_.login->user));
}

Task<Result<Bytes>> Connection::authenticate(Bytes token, Deadline by) {
    Bytes request;
    cql::encode_auth_response(request, {.version = options_.version}, cql::CellView(token));
    if (options_.link && !std::exchange(has_sent_login_, true)) options_.link->count_login();
    co_return co_await call(std::move(request), by);
}

Task<Result<Bytes>> Connection::query_after_login(std::string_view text, Deadline by) {
    constexpr Nanos kPause = Millis(500);
    while (true) {
        AWAIT_VALUE(auto answer, query(text, by));
        CO_TRY(const auto frame, cql::view_frame(answer, cql::Direction::response));
        const bool is_shed =
            frame.header.opcode == cql::Opcode::error && cql::peek_error_code(frame) == cql::ErrorCode::overloaded;
        if (!is_shed || !has_sent_login_ || by.passed(Shard::here().now() + kPause)) co_return answer;
        co_await sleep(kPause, options_.stop);
    }
}

Task<Status> Connection::use_keyspace(std::string keyspace, Deadline by) {
    if (keyspace.empty()) co_return ok();
    const auto text = "USE " + cql::quote_identifier(keyspace);
    AWAIT_VALUE(const auto answer, query_after_login(text, by));
    CO_TRY(const auto frame, cql::view_frame(answer, cql::Direction::response));
    if (frame.header.opcode == cql::Opcode::error) co_return refused_by(frame);
    options_.keyspace = std::move(keyspace);
    co_return ok();
}

Task<Result<cql::Uuid>> Connection::host_id(Deadline by) {
    AWAIT_VALUE(const auto answer, query_after_login("SELECT host_id FROM system.local WHERE key='local'", by));
    CO_TRY(const auto rows, cql::Rows::from_response(answer));
    if (rows.empty()) co_return fail(Errc::unavailable, fmt::format("system.local of {} is empty", to_string(peer())));
    co_return rows[0].uuid("host_id");
}

Task<Status> Connection::check_membership(Deadline by) {
    const auto cluster = std::exchange(options_.member_of, nullptr);
    if (!cluster) co_return ok();
    AWAIT_VALUE(const auto id, host_id(by));
    const auto met = std::ranges::find(cluster->nodes, id, &Node::host_id);
    if (met == cluster->nodes.end()) {
        co_return fail(Errc::unavailable, fmt::format("{} has the host id {}, which is not a node of cluster '{}'",
                                                      to_string(peer()), to_string(id), cluster->cluster_name));
    }
    if (options_.route && options_.route->is_balanced) node_ = met->endpoint;
    if (!options_.route || node_ == met->endpoint || INJECT("cluster.accept_wrong_node")) co_return ok();
    // A read that is meant for one replica would get the rows of another.
    co_return fail(Errc::unavailable,
                   fmt::format("the route {} leads to the wrong node, {} with the host id {}",
                               to_string(options_.route->address), to_string(met->endpoint), to_string(id)));
}

}  // namespace penumbra::cluster
