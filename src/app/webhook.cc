#include "app/webhook.h"

#include <fmt/format.h>

#include "app/settings/webhook_url.h"
#include "http/client.h"

namespace penumbra::app {

namespace {

Status post_blocking(const std::string& text, const std::string& body, const std::stop_token& stop) {
    TRY(const auto url, WebhookUrl::parse(text));
    http::Destination destination;
    destination.max_response_bytes = 1 << 20;
    TRY(destination.addresses, resolve(url.server));
    if (url.is_https) {
        TlsOptions options;
        options.name = "rollout-webhook";
        TRY(destination.tls, TlsContext::make(TlsRole::client, std::move(options)));
        destination.tls->known_as(url.server.host, destination.addresses);
    }
    const http::ClientRequest request{
        "POST", url.target, {{"Host", url.authority}, {"Content-Type", "application/json"}}, body};
    http::Client client(std::move(destination));
    TRY(const auto response, client.send(request, Deadline::in(Clock::system(), Seconds(10)), stop));
    if (response.status / 100 == 2) return ok();
    return fail(Errc::unavailable, fmt::format("{} responded with HTTP {}", url.authority, response.status));
}

}  // namespace

Task<Status> Webhook::post(std::string url, std::string body) {
    if (url.empty()) co_return ok();
    co_return co_await worker_.run([url, body, stop = stop_.get_token()] { return post_blocking(url, body, stop); });
}

}  // namespace penumbra::app
