#include "http/server.h"

#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <thread>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core.hpp>
#include <boost/beast/http.hpp>
#include <fmt/format.h>

#include "base/log.h"
#include "http/problem.h"
#include "http/rate_limit.h"
#include "metrics/cells.h"
#include "runtime/asio_stream.h"

namespace penumbra::http {

namespace asio = boost::asio;
namespace beast = boost::beast;
using tcp = asio::ip::tcp;

namespace {

tcp::endpoint to_asio(const Endpoint& endpoint) {
    boost::system::error_code ignored;  // it was parsed before
    return {asio::ip::make_address(endpoint.host(), ignored), endpoint.port()};
}

Endpoint from_asio(const tcp::endpoint& endpoint) {
    return Endpoint::from_sockaddr(endpoint.data(), static_cast<socklen_t>(endpoint.size()));
}

class Session;

/// The way back for answers, which come from other threads and perhaps after the server is gone.
struct Door {
    std::mutex mutex;  // guards the pointer
    asio::io_context* context = nullptr;
};

/// What the sessions share. The server's thread only. The context comes last: pending work goes first, and with it the
/// sessions, which still look at the rest.
struct Shared {
    Shared(ServerOptions given, Server::Handler h) : options(std::move(given)), handler(std::move(h)) {
        door->context = &context;
    }
    ServerOptions options;
    Server::Handler handler;
    std::shared_ptr<Door> door = std::make_shared<Door>();
    std::set<Session*> sessions;
    std::size_t streams = 0;         ///< sessions that are event streams
    std::list<Session*> handshakes;  ///< sessions whose TLS is not agreed yet, the oldest first
    metrics::Counter handshakes_failed;
    LogLimit handshakes_log{Seconds(60)};
    RateLimit rate{options.requests_per_second};
    std::map<std::uint64_t, std::shared_ptr<Session>> awaiting_answer;
    std::uint64_t next_request = 1;
    bool accepting = false;
    bool stopping = false;
    Log log{"admin"};
    asio::io_context context{1};
    tcp::acceptor acceptor{context};
    asio::steady_timer accept_again{context};
    asio::steady_timer stop_limit{context};
};

void accept_next(Shared& shared);

/// One connection: agree on TLS where it is spoken; then read a request, have it answered, write, again.
class Session : public std::enable_shared_from_this<Session> {
  public:
    Session(tcp::socket socket, Shared& shared) : stream_(beast::tcp_stream(std::move(socket))), shared_(shared) {
        shared_.sessions.insert(this);
    }
    ~Session() {  // NOLINT(bugprone-exception-escape): Asio throws here only when memory is exhausted
        shared_.sessions.erase(this);
        shared_.handshakes.remove(this);
        if (is_stream_) --shared_.streams;
        accept_next(shared_);  // there is room for one more
        if (shared_.stopping && shared_.sessions.empty()) shared_.context.stop();
    }
    Session(const Session&) = delete;

    void start() {
        if (!shared_.options.tls) return read();
        beast::error_code gone;
        peer_ = from_asio(stream_.tcp().socket().remote_endpoint(gone));
        if (gone) return;
        auto& handshakes = shared_.handshakes;
        handshakes.push_back(this);
        if (handshakes.size() > shared_.options.max_handshakes) {
            auto* oldest = handshakes.front();
            handshakes.pop_front();
            oldest->close();
        }
        stream_.tcp().expires_after(shared_.options.handshake_timeout);
        stream_.async_handshake(
            *shared_.options.tls, peer_,
            [self = shared_from_this()](beast::error_code error, std::size_t) { self->on_handshake(error); });
    }
    void read() {
        parser_.emplace();
        parser_->body_limit(shared_.options.max_body);
        parser_->header_limit(16 * 1024);
        expire();
        busy_ = false;
        // Where this request ends is known once it has been read: after one that cannot be, nothing else is taken.
        keep_alive_ = false;
        beast::http::async_read(
            stream_, buffer_, *parser_,
            [self = shared_from_this()](beast::error_code error, std::size_t) { self->on_read(error); });
    }
    void respond(Response from) {
        if (!stream_.tcp().socket().is_open()) return;
        if (from.again_after) return send_event(std::move(from));
        if (is_stream_) return close();  // the answer has begun as events, and cannot become an error
        busy_ = true;
        response_.emplace();
        response_->result(from.status);
        response_->version(11);
        response_->set(beast::http::field::server, "penumbra");
        response_->set(beast::http::field::content_type, from.content_type);
        response_->set(beast::http::field::cache_control, "no-store");
        response_->set("X-Content-Type-Options", "nosniff");
        for (const auto& [name, value] : from.headers) response_->set(name, value);
        response_->keep_alive(keep_alive_ && !shared_.stopping);
        response_->body() = std::move(from.body);
        response_->prepare_payload();
        expire();
        beast::http::async_write(stream_, *response_,
                                 [self = shared_from_this()](beast::error_code error, std::size_t) {
                                     if (error || !self->response_->keep_alive() || self->shared_.stopping)
                                         return self->close();
                                     self->read();
                                 });
    }
    /// No further request; one under way is answered.
    void finish() {
        if (!busy_ || is_stream_) close();
    }
    void close() {
        again_.cancel();
        stream_.close();
    }

  private:
    void expire() { stream_.tcp().expires_after(shared_.options.idle_timeout); }

    void on_handshake(beast::error_code error) {
        shared_.handshakes.remove(this);
        if (!error) {
            request_.certificate = stream_.tls()->peer_name();
            return read();
        }
        if (shared_.stopping && error != beast::error::timeout) return close();  // it was us
        const auto why = why_no_handshake(error);
        shared_.handshakes_failed.add();
        shared_.log.limited(shared_.handshakes_log, std::chrono::steady_clock::now())
            .warn("a client could not connect to the admin API", {kv("error", why)});
        if (stream_.tls()->is_other_protocol()) {
            stream_.speak_in_clear();
            return respond(
                error_response({Errc::invalid_argument, "this port requires TLS: prefix the address with https://"},
                               "prefix the address with https://"));
        }
        hang_up();
    }
    std::string why_no_handshake(beast::error_code error) const {
        if (stream_.failure()) return stream_.failure()->what;
        const auto peer = to_string(peer_);
        if (error == beast::error::timeout) {
            return fmt::format("{} did not finish the TLS handshake within {} s", peer,
                               std::chrono::duration<double>(shared_.options.handshake_timeout).count());
        }
        if (error == asio::error::operation_aborted) {
            return fmt::format(
                "{} had not finished the TLS handshake when the limit of {} concurrent handshakes was reached", peer,
                shared_.options.max_handshakes);
        }
        return fmt::format("the connection with {} failed during the TLS handshake: {}", peer, error.message());
    }

    /// The peer has to hear why: the system takes the last words back when something arrives after close().
    void hang_up() {
        stream_.say_goodbye();
        stream_.tcp().expires_after(std::chrono::seconds(1));
        read_rest();
    }
    void read_rest() {
        buffer_.clear();
        stream_.tcp().async_read_some(buffer_.prepare(4096),
                                      [self = shared_from_this()](beast::error_code error, std::size_t) {
                                          return error ? self->close() : self->read_rest();
                                      });
    }

    void on_read(beast::error_code error) {
        if (error == beast::http::error::end_of_stream || error == beast::error::timeout ||
            error == asio::error::operation_aborted)
            return close();
        if (error == beast::http::error::body_limit) {
            return respond(error_response(
                {Errc::invalid_argument, fmt::format("the request is larger than {} bytes", shared_.options.max_body)},
                "split it into smaller requests", 413));
        }
        if (error.category() == beast::http::make_error_code(beast::http::error::bad_method).category()) {
            return respond(error_response(
                {Errc::invalid_argument, "invalid HTTP request: " + error.message()},
                shared_.options.tls ? "the admin API requires HTTP/1.1"
                                    : "the admin API requires HTTP/1.1; to enable TLS, set --admin-tls.cert"));
        }
        if (error) return close();
        busy_ = true;
        // The answer may take as long as the command does; commands bring their own bounds.
        stream_.tcp().expires_never();
        const auto& message = parser_->get();
        keep_alive_ = message.keep_alive();
        if (!is_within_rate()) {
            auto refusal = error_response(
                {Errc::overloaded,
                 fmt::format("this client sent more than {} requests per second", shared_.options.requests_per_second)},
                "send fewer requests; GET /v1/events streams each change", 429);
            refusal.headers = {{"Retry-After", "1"}};
            return respond(std::move(refusal));
        }
        const std::string_view target(message.target().data(), message.target().size());
        auto path = split_target(target);
        if (!path) return respond(error_response(path.error()));
        Request& request = request_;
        request.method = message.method_string();
        request.path = std::move(path).value();
        request.query = query_of(target);
        request.body = message.body();
        request.host = message[beast::http::field::host];
        request.origin = message[beast::http::field::origin];
        request.if_none_match = message[beast::http::field::if_none_match];
        request.authorization = message[beast::http::field::authorization];
        request.relayed = message.count(kRelayedHeader) > 0;
        request.vouched = message[kRelayedHeader] == kVouched;
        const auto site = message["Sec-Fetch-Site"];
        const bool is_link = request.method == "GET" && message["Sec-Fetch-Dest"] == "document";
        request.is_cross_site = (site == "cross-site" || site == "same-site") && !is_link;
        ask();
    }

    bool is_within_rate() {
        beast::error_code gone;
        const auto from = stream_.tcp().socket().remote_endpoint(gone);
        // Who has hung up gets no answer in any case.
        return gone || shared_.rate.take(from.address().to_string(), std::chrono::steady_clock::now());
    }

    void ask() {
        if (const auto& check = shared_.options.check_peer)
            request_.peer = check(stream_.tcp().socket().native_handle());
        const auto id = shared_.next_request++;
        shared_.awaiting_answer.emplace(id, shared_from_this());
        shared_.handler(request_, [door = shared_.door, shared = &shared_, id](Response response) {
            const std::lock_guard lock(door->mutex);
            if (!door->context) return;  // too late; `shared` is gone too
            asio::post(*door->context, [shared, id, response = std::move(response)]() mutable {
                const auto found = shared->awaiting_answer.extract(id);
                if (!found.empty()) found.mapped()->respond(std::move(response));
            });
        });
    }

    void send_event(Response from) {
        event_.clear();
        if (!is_stream_) {
            // Half of the connections stay for requests and probes.
            if (shared_.streams >= shared_.options.max_connections / 2) {
                return respond(error_response(
                    {Errc::overloaded, fmt::format("the limit of {} open event streams is reached", shared_.streams)},
                    "close unused dashboards, or poll GET /v1/status", 503));
            }
            is_stream_ = true;
            ++shared_.streams;
            event_ =
                "HTTP/1.1 200 OK\r\nServer: penumbra\r\nContent-Type: text/event-stream\r\nCache-Control: no-store\r\n"
                "X-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n";
        }
        // A comment shows that the connection lives, and finds out when it does not.
        event_ += from.body == last_event_ ? ":\n\n" : fmt::format("data: {}\n\n", from.body);
        last_event_ = std::move(from.body);
        expire();
        const auto pause = *from.again_after;
        asio::async_write(stream_, asio::buffer(event_),
                          [self = shared_from_this(), pause](beast::error_code error, std::size_t) {
                              if (error || self->shared_.stopping) return self->close();
                              self->again_.expires_after(pause);
                              self->again_.async_wait([self](beast::error_code cancelled) {
                                  if (cancelled || self->shared_.stopping) return self->close();
                                  self->stream_.tcp().expires_never();
                                  self->ask();
                              });
                          });
    }

    AsioStream stream_;
    Shared& shared_;
    Endpoint peer_;  ///< for messages about TLS
    Request request_;
    asio::steady_timer again_{shared_.context};
    std::string event_, last_event_;
    bool is_stream_ = false;
    beast::flat_buffer buffer_{32 * 1024 + (1 << 20)};
    std::optional<beast::http::request_parser<beast::http::string_body>> parser_;
    std::optional<beast::http::response<beast::http::string_body>> response_;
    bool busy_ = false;
    bool keep_alive_ = false;
};

void accept_next(Shared& shared) {
    if (shared.stopping || shared.accepting || shared.sessions.size() >= shared.options.max_connections) return;
    shared.accepting = true;
    shared.acceptor.async_accept([&shared](beast::error_code error, tcp::socket socket) {
        shared.accepting = false;
        if (shared.stopping) return;
        if (error) {
            // Out of descriptors, as a rule: wait for some to come back instead of spinning.
            shared.log.warn("cannot accept an admin API connection", {kv("error", error.message())});
            shared.accept_again.expires_after(std::chrono::milliseconds(100));
            shared.accept_again.async_wait([&shared](beast::error_code cancelled) {
                if (!cancelled) accept_next(shared);
            });
            return;
        }
        std::make_shared<Session>(std::move(socket), shared)->start();
        accept_next(shared);
    });
}

Error listen_error(const Endpoint& at, const boost::system::error_code& error) {
    std::string why = error.message();
    if (error == boost::system::errc::address_in_use)
        why = "another program uses this port; choose another with --admin";
    if (error == boost::system::errc::address_not_available)
        why = "this host does not have that address; choose a local address with --admin";
    return {Errc::io, fmt::format("cannot listen on {} for the admin API: {}", to_string(at), why), error.value()};
}

}  // namespace

struct Server::State {
    State(ServerOptions options, Handler handler) : shared(std::move(options), std::move(handler)) {}
    Shared shared;
    Endpoint local;
    std::thread thread;
};

Server::Server(std::unique_ptr<State> state) : state_(std::move(state)) {}
Server::~Server() {  // NOLINT(bugprone-exception-escape): Asio throws here only when memory is exhausted
    stop();
}

Endpoint Server::local() const {
    return state_->local;
}

void Server::collect(metrics::MetricWriter& out) const {
    out.counter("penumbra_admin_handshakes_failed_total", "Failed TLS handshakes with admin API clients.",
                state_->shared.handshakes_failed.value());
}

Result<std::unique_ptr<Server>> Server::start(ServerOptions options, Handler handler) {
    auto state = std::make_unique<State>(std::move(options), std::move(handler));
    auto& shared = state->shared;
    const auto at = to_asio(shared.options.listen);
    boost::system::error_code error;
    shared.acceptor.open(at.protocol(), error);
    if (!error) shared.acceptor.set_option(asio::socket_base::reuse_address(true), error);
    if (!error) shared.acceptor.bind(at, error);
    if (!error) shared.acceptor.listen(asio::socket_base::max_listen_connections, error);
    if (error) return fail(listen_error(shared.options.listen, error));
    state->local = from_asio(shared.acceptor.local_endpoint(error));
    accept_next(shared);
    state->thread = std::thread([&shared] {
        pthread_setname_np(pthread_self(), "admin");
        // What throws (no memory, say) costs its connection, not the process.
        for (;;) {
            try {
                shared.context.run();
                return;
            } catch (const std::exception& thrown) {
                shared.log.error("an admin API request failed", {kv("error", thrown.what())});
            }
        }
    });
    return std::unique_ptr<Server>(new Server(std::move(state)));
}

void Server::stop(Nanos patience) {
    if (!state_ || !state_->thread.joinable()) return;
    auto& shared = state_->shared;
    asio::post(shared.context, [&shared, patience] {
        shared.stopping = true;
        boost::system::error_code ignored;
        shared.acceptor.close(ignored);
        for (auto* session : std::set(shared.sessions)) session->finish();
        shared.stop_limit.expires_after(patience);
        shared.stop_limit.async_wait([&shared](beast::error_code cancelled) {
            if (!cancelled) shared.context.stop();
        });
        if (shared.sessions.empty()) shared.context.stop();  // Otherwise the last session stops it.
    });
    state_->thread.join();
    {
        const std::lock_guard lock(shared.door->mutex);
        shared.door->context = nullptr;
    }
    shared.awaiting_answer.clear();
}

}  // namespace penumbra::http
