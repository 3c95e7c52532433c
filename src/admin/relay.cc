#include "admin/relay.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "runtime/asio_stream.h"

namespace penumbra::admin {

namespace asio = boost::asio;
namespace wire = boost::beast::http;
using boost::system::error_code;

namespace {

constexpr auto kToConnect = std::chrono::seconds(2);
constexpr auto kToAnswer = std::chrono::minutes(5);  ///< more than any command waits for
constexpr std::size_t kMaxAnswer = 64 << 20;
constexpr Nanos kEventPause = Seconds(1);
constexpr std::string_view kEvent = "data: ";

/// The first certificate of a PEM file, as DER; empty where there is none. It may be another one than at our start.
std::string certificate_in(const std::filesystem::path& file) {
    const std::unique_ptr<BIO, decltype(&BIO_free)> in(BIO_new_file(file.c_str(), "r"), BIO_free);
    const std::unique_ptr<X509, decltype(&X509_free)> first(
        in ? PEM_read_bio_X509(in.get(), nullptr, nullptr, nullptr) : nullptr, X509_free);
    ERR_clear_error();
    if (!first) return {};
    std::string der(static_cast<std::size_t>(std::max(0, i2d_X509(first.get(), nullptr))), '\0');
    auto* out = reinterpret_cast<unsigned char*>(der.data());
    i2d_X509(first.get(), &out);
    return der;
}

/// One request on a connection of its own.
class Passing : public std::enable_shared_from_this<Passing> {
  public:
    Passing(asio::io_context& loop, TlsContextPtr tls, std::string certificate, const Endpoint& to, Relay::Done done)
        : stream_(boost::beast::tcp_stream(loop)),
          tls_(std::move(tls)),
          certificate_(std::move(certificate)),
          to_(to),
          done_(std::move(done)) {}

    void start(const http::Request& request) {
        request_.version(11);
        request_.method_string(request.method);
        request_.target(http::target_of(request));
        for (const auto& [field, value] : {std::pair(wire::field::host, &request.host),
                                           {wire::field::origin, &request.origin},
                                           {wire::field::if_none_match, &request.if_none_match},
                                           {wire::field::authorization, &request.authorization}}) {
            if (!value->empty()) request_.set(field, *value);
        }
        request_.set(http::kRelayedHeader, "1");
        request_.keep_alive(false);
        request_.body() = request.body;
        request_.prepare_payload();
        parser_.body_limit(kMaxAnswer);
        stream_.tcp().expires_after(kToConnect);
        error_code ignored;  // it was parsed before
        const asio::ip::tcp::endpoint there(asio::ip::make_address(to_.host(), ignored), to_.port());
        stream_.tcp().async_connect(there, [self = shared_from_this()](error_code error) { self->connected(error); });
    }

  private:
    void connected(error_code error) {
        if (error) return end(Errc::unavailable, error);
        if (!tls_) return send();
        stream_.async_handshake(*tls_, to_, [self = shared_from_this()](error_code failed, std::size_t) {
            if (failed) return self->end(Errc::unsupported, failed);
            const auto shown = self->stream_.tls()->peer_certificate();
            if (shown.empty() || shown != self->certificate_) return self->end(Errc::unsupported, failed);
            self->send();
        });
    }
    void send() {
        stream_.tcp().expires_after(kToAnswer);
        wire::async_write(stream_, request_, [self = shared_from_this()](error_code error, std::size_t) {
            if (error) return self->end(Errc::closed, error);
            self->read();
        });
    }
    void read() {
        wire::async_read_some(stream_, buffer_, parser_, [self = shared_from_this()](error_code error, std::size_t) {
            if (error) return self->end(error == boost::beast::error::timeout ? Errc::timeout : Errc::closed, error);
            if (self->parser_.is_done() || self->has_event()) return self->answer();
            self->read();
        });
    }
    bool is_stream() const {
        return parser_.is_header_done() && parser_.get()[wire::field::content_type] == "text/event-stream";
    }
    bool has_event() const { return is_stream() && parser_.get().body().find("\n\n") != std::string::npos; }

    void answer() {
        const bool is_event = is_stream();
        auto message = parser_.release();
        http::Response response;
        response.status = message.result_int();
        response.body = std::move(message.body());
        if (is_event) {
            // Our own server makes a stream of it: it asks again, and tells what has changed.
            response.body = response.body.substr(kEvent.size(), response.body.find("\n\n") - kEvent.size());
            response.again_after = kEventPause;
        }
        for (const auto& field : message) {
            if (field.name() == wire::field::content_type) {
                response.content_type = field.value();
            } else if (field.name() != wire::field::connection && field.name() != wire::field::content_length &&
                       field.name() != wire::field::transfer_encoding) {
                response.headers.emplace_back(field.name_string(), field.value());
            }
        }
        stream_.close();
        done_(std::move(response));
    }
    void end(Errc code, error_code why) {
        const auto what = stream_.failure() ? stream_.failure()->what
                          : why             ? why.message()
                                            : "it shows another certificate than ours";
        stream_.close();
        done_(fail(code, fmt::format("{}: {}", to_string(to_), what)));
    }

    AsioStream stream_;
    const TlsContextPtr tls_;
    const std::string certificate_;
    const Endpoint to_;
    const Relay::Done done_;
    wire::request<wire::string_body> request_;
    wire::response_parser<wire::string_body> parser_;
    boost::beast::flat_buffer buffer_;
};

}  // namespace

struct Relay::State {
    TlsContextPtr own;
    TlsContextPtr tls;  ///< the leader proves itself by its certificate
    asio::io_context loop{1};
    asio::executor_work_guard<asio::io_context::executor_type> work{loop.get_executor()};
};

Relay::Relay(TlsContextPtr own) : state_(std::make_unique<State>()) {
    if (own) {
        TlsOptions options;
        options.name = "admin-tls";
        options.verify = TlsVerify::none;
        state_->tls = TlsContext::make(TlsRole::client, std::move(options)).value();  // it reads no file
        state_->own = std::move(own);
    }
    thread_ = std::thread([state = state_.get()] { state->loop.run(); });
}

Relay::~Relay() {
    state_->loop.stop();
    thread_.join();
}

void Relay::pass_on(http::Request request, const Endpoint& to, Done done) {
    asio::post(state_->loop, [state = state_.get(), request = std::move(request), to, done = std::move(done)] {
        auto own = state->own ? certificate_in(state->own->options().certificate) : std::string();
        std::make_shared<Passing>(state->loop, state->tls, std::move(own), to, done)->start(request);
    });
}

}  // namespace penumbra::admin
