#include "admin/relay.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>

namespace penumbra::admin {

namespace {

constexpr auto kToConnect = std::chrono::seconds(2);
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

}  // namespace

Relay::Relay(TlsContextPtr own) : own_(std::move(own)) {
    if (!own_) return;
    TlsOptions options;
    options.name = "admin-tls";
    options.verify = TlsVerify::none;
    tls_ = TlsContext::make(TlsRole::client, std::move(options)).value();  // it reads no file
}

void Relay::pass_on(http::Request request, const Endpoint& to, Done done) {
    http::Destination leader{.addresses = {to}, .tls = tls_, .connect_timeout = kToConnect};
    if (own_) leader.pinned_certificate = certificate_in(own_->options().certificate);
    http::ClientRequest relayed{request.method, http::target_of(request)};
    relayed.headers = {{"Host", request.host},
                       {"Origin", request.origin},
                       {"If-None-Match", request.if_none_match},
                       {"Authorization", request.authorization},
                       {std::string(http::kRelayedHeader), std::string(request.vouched ? http::kVouched : "1")}};
    relayed.body = std::move(request.body);
    auto on_response = [to, done = std::move(done)](Result<http::Response> result) {
        if (!result) return done(fail(std::move(result).error().in(to_string(to))));
        auto& response = result.value();
        if (response.content_type == http::kEventStream && response.body.starts_with(kEvent)) {
            // Our own server makes a stream of it: it asks again, and tells what has changed.
            response.body = response.body.substr(kEvent.size(), response.body.find("\n\n") - kEvent.size());
            response.again_after = kEventPause;
        }
        done(std::move(result));
    };
    client_.send(std::move(leader), std::move(relayed), Deadline::in(Clock::system(), kAnswerTimeout),
                 std::move(on_response));
}

}  // namespace penumbra::admin
