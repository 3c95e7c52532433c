#include <fmt/format.h>

#include "base/assert.h"
#include "cql/protocol/requests.h"
#include "proxy/client/client_connection.h"
#include "proxy/client/login_checks.h"
#include "proxy/client/login_verifiers.h"
#include "proxy/client/supported_options.h"
#include "proxy/client/usage_report.h"
#include "proxy/shard/shard_services.h"

// STARTUP and the login of a ClientConnection.
namespace penumbra::proxy {

std::string ClientConnection::unexpected(cql::Opcode opcode) const {
    const auto name = cql::to_string(opcode);
    switch (state_) {
        case State::new_:
            return fmt::format("Unexpected message {}, expecting STARTUP or OPTIONS", name);
        case State::judged:
            if (opcode == cql::Opcode::auth_response)
                return fmt::format("Unexpected message {}, the previous one is still in progress", name);
            [[fallthrough]];
        case State::authenticating:
            return fmt::format("Unexpected message {}, expecting SASL_RESPONSE", name);
        case State::fleet_only:
            return "this Penumbra process is a worker, which only copies and verifies; connect to a proxy";
        case State::ready:
            break;
    }
    return fmt::format("Unexpected message {}, the connection is already initialized", name);
}

void ClientConnection::handle_startup(const cql::FrameView& frame) {
    const auto stream = frame.header.stream;
    const auto startup = cql::decode_startup(frame);
    if (!startup) {
        reply_error(stream, cql::ErrorCode::protocol_error, startup.error().what);
        return;
    }
    // A second STARTUP is refused, because later frames may already use the options of the first.
    if (state_ != State::new_) {
        reply_error(stream, cql::ErrorCode::protocol_error, unexpected(cql::Opcode::startup));
        return;
    }
    if (!startup.value().option("CQL_VERSION")) {
        reply_error(stream, cql::ErrorCode::protocol_error, "Missing value CQL_VERSION in STARTUP message");
        return;
    }
    auto compression = cql::Compression::none;
    if (const auto name = startup.value().option("COMPRESSION")) {
        const auto known = cql::compression_named(*name);
        if (!known) {
            reply_error(stream, cql::ErrorCode::protocol_error,
                        fmt::format("Unknown compression algorithm: {}", *name));
            return;
        }
        if (!cql::may_agree(version_, *known)) {
            reply_error(stream, cql::ErrorCode::protocol_error, "Snappy compression is not supported in protocol V5");
            return;
        }
        compression = *known;
    }
    for (const auto side : routing::kSides) {
        // A follower in our own data centre shares the connections of our clients.
        const auto named = startup.value().option(kDatacenterOptions[static_cast<std::size_t>(side)]);
        if (named && *named != local_datacenter(shard_, side)) identity_.set_datacenter(side, *named);
    }
    // A cluster that stands in does not decide whether clients need a password.
    login_side_ = routing::primary_of(shard_.router()->default_phase());
    const auto authenticator = shard_.context().cluster(login_side_).authenticator();
    state_ = authenticator ? State::authenticating : State::ready;
    if (shard_.options().refuses_clients) state_ = State::fleet_only;
    const auto answer = [&](Bytes& out, const cql::ResponseHead& head) {
        if (authenticator) {
            cql::encode_authenticate(out, head, *authenticator);
        } else {
            cql::encode_ready(out, head);
        }
    };
    reader_.agree(version_, compression);
    if (version_ == cql::ProtocolVersion::v5) {
        // The response is the last frame outside of segments.
        respond(stream, answer);
        stream_->seal();
        writer_.agree(version_, compression);
        in_segments_ = true;
    } else {
        stream_->seal();
        writer_.agree(version_, compression);
        respond(stream, answer);
    }
}

void ClientConnection::follow_logins() {
    if (state_ != State::ready || tells_of_fleet_) return;
    const auto checks = [this](routing::Side side) {
        return shard_.context().cluster(side).authenticator().has_value();
    };
    if (const auto login = identity_.login(login_side_, Role::primary)) {
        identity_.accepted(login_side_, login, shard_.login_policy(), checks(routing::other(login_side_)),
                           identity_.generation());
    } else if (checks(login_side_)) {
        close();
    }
}

void ClientConnection::review_login(std::optional<std::int16_t> stream, std::string refusal) {
    exchange_began();
    shard_.tasks().spawn(end_outdated_login(this, stream, std::move(refusal)));
}

Task<void> ClientConnection::end_outdated_login(Ptr self, std::optional<std::int16_t> stream, std::string refusal) {
    const auto login = self->identity_.login(self->login_side_, Role::primary);
    if (login && !self->is_outdated_) {
        const bool is_refused = co_await is_outdated(&self->shard_, login, self->version_);
        self->is_outdated_ |= is_refused;
        if (is_refused) self->shard_.context().usage->remove_login(self->identity_.id(), self->identity_.user());
    }
    // A driver sends the request to another proxy after this error.
    if (stream && self->is_outdated_) {
        self->is_told_ = true;
        self->send_error(*stream, cql::ErrorCode::is_bootstrapping,
                         "the login of this connection is no longer valid, so it closes; the request was not executed",
                         {});
    } else if (stream) {
        self->send_error(*stream, cql::ErrorCode::bad_credentials, refusal, {});
    }
    self->exchange_ended();
}

Task<void> ClientConnection::close_when_idle(Ptr self) {
    co_await sleep(kIdleAfter);
    self->stream_->close_after_flush();
}

Task<bool> ClientConnection::admit_login(Ptr self, std::int16_t stream, cluster::LoginPtr login) {
    auto& shard = self->shard_;
    const auto side = self->login_side_;
    const auto by_address = co_await address_refusal(&shard, side, login);
    if (!by_address) {
        self->state_ = State::authenticating;
        self->reply_error(stream, cql::ErrorCode::overloaded, by_address.error().what);
        co_return false;
    }
    const auto why = by_address.value().empty() ? own_user_refusal(shard, login) : by_address.value();
    if (!why.empty()) {
        self->state_ = State::authenticating;
        self->reply_error(stream, cql::ErrorCode::bad_credentials, why);
        co_return false;
    }
    const auto generation = co_await choose_generation(&shard, side, login, self->version_);
    const bool other_asks = shard.context().cluster(routing::other(side)).authenticator().has_value();
    self->identity_.accepted(side, std::move(login), shard.login_policy(), other_asks, generation);
    // The connection of this login stays open for the client, also if its first request follows a new password.
    self->group(shard.default_primary(), Role::primary, {});
    report_login(*shard.context().usage, self->identity_, Shard::here().now());
    self->state_ = State::ready;
    co_return true;
}

Task<void> ClientConnection::authenticate(Ptr self, std::int16_t stream, Bytes token) {
    // The primary checks the credentials, and the client gets its response.
    auto& shard = self->shard_;
    const auto side = self->login_side_;
    const auto other = routing::other(side);
    const bool other_asks = shard.context().cluster(other).authenticator().has_value();
    const auto other_can_check = [&](const std::string& user) {
        return other_asks && !shard.login_policy().names[static_cast<std::size_t>(other)].contains(user);
    };
    auto* verifiers = shard.context().login_verifiers;
    if (shard.default_primary() != side && !self->login_attempt_ && !other_can_check(cluster::plain_user(token))) {
        const auto login = std::make_shared<const cluster::Login>(cluster::Login{cluster::plain_user(token), {token}});
        bool is_known = false;
        if (verifiers) is_known = co_await verifiers->matches(login);
        if (!is_known) {
            self->state_ = State::authenticating;
            self->reply_error(
                stream, cql::ErrorCode::bad_credentials,
                fmt::format("the {} cluster is down, and this proxy has no cached login for this user and password",
                            routing::to_string(side)));
            co_return;
        }
        const bool is_admitted = co_await admit_login(self, stream, login);
        if (!is_admitted) co_return;
        self->respond(stream,
                      [](Bytes& out, const cql::ResponseHead& head) { cql::encode_auth_success(out, head, {}); });
        co_return;
    }
    const auto by = Deadline::in(Shard::here().clock(), shard.options().request_timeout);
    // State::judged refuses another AUTH_RESPONSE, so only this coroutine uses the attempt.
    ASSERT(self->state_ == State::judged);
    auto attempt = std::move(self->login_attempt_);
    // The client's driver cannot choose another node if one stops during the login, so the proxy does. A later round of
    // SASL depends on its connection. One repetition is the limit, since the token itself may end the connection.
    const bool is_first_round = !attempt;
    const auto checker = shard.default_primary();
    // A stand-in may be unable to check this user, so the login must pass the test above again.
    const auto begin_again = [&] { shard.tasks().spawn(authenticate(self, stream, std::move(token))); };
    Result<Bytes> answered = Bytes();
    for (bool may_repeat = is_first_round;; may_repeat = false) {
        if (is_first_round) {
            auto begun = co_await begin_login(&shard, self->version_, by);
            if (!begun && shard.default_primary() != checker) co_return begin_again();
            if (begun && shard.tasks().is_closed()) co_return;
            if (!begun) {
                self->state_ = State::authenticating;
                self->reply_error(stream, cql::ErrorCode::overloaded, begun.error().what);
                co_return;
            }
            attempt = std::move(begun).value();
        }
        // The client decides how long it waits. After an error it would log in again, beside a check that goes on.
        const auto checked_by = Deadline::in(Shard::here().clock(), shard.pool(checker).options().login_timeout);
        answered = co_await attempt->answer(token, checked_by);
        if (shard.tasks().is_closed()) break;
        if (answered || !may_repeat || by.passed(Shard::here().now())) break;
        if (shard.default_primary() != checker) co_return begin_again();
    }
    if (!answered) {
        self->state_ = State::authenticating;
        self->reply_error(stream, cql::ErrorCode::server_error, answered.error().what);
        co_return;
    }
    const auto verdict = cql::view_frame(answered.value(), cql::Direction::response);
    if (!verdict) {
        self->state_ = State::authenticating;
        self->reply_error(stream, cql::ErrorCode::server_error, "the proxy cannot decode the cluster's response");
        co_return;
    }
    if (auto login = attempt->finish()) {
        const bool is_admitted = co_await admit_login(self, stream, login);
        if (!is_admitted) co_return;
        if (verifiers && !other_can_check(login->user) && !shard.router()->is_retired(other))
            verifiers->remember(std::move(login));
    } else {
        self->state_ = State::authenticating;
        if (verifiers && cluster::refuses_password(verdict.value().whole) && shard.default_primary() == side)
            verifiers->refused({cluster::plain_user(token), {token}});
    }
    if (verdict.value().header.opcode == cql::Opcode::auth_challenge) self->login_attempt_ = std::move(attempt);
    self->reply(stream, verdict.value(), side);
}

}  // namespace penumbra::proxy
