#include "app/settings/webhook_url.h"

#include <algorithm>
#include <cstdint>

#include <fmt/format.h>

namespace penumbra::app {

Result<WebhookUrl> WebhookUrl::parse(std::string_view url) {
    const auto wrong = fail(Errc::invalid_argument, "--rollout-webhook must be http://HOST[:PORT]/PATH or https://...");
    WebhookUrl parsed;
    parsed.is_https = url.starts_with("https://");
    if (!parsed.is_https && !url.starts_with("http://")) return wrong;
    if (std::ranges::any_of(url, [](unsigned char c) { return c <= ' ' || c >= 0x7F; })) return wrong;
    url.remove_prefix(url.find("//") + 2);
    parsed.authority = url.substr(0, url.find_first_of("/?"));
    url.remove_prefix(parsed.authority.size());
    parsed.target = fmt::format("{}{}", url.starts_with('/') ? "" : "/", url);
    const auto server = HostPort::parse(parsed.authority, static_cast<std::uint16_t>(parsed.is_https ? 443 : 80));
    if (!server || parsed.authority.find('@') != std::string::npos) return wrong;
    parsed.server = server.value();
    return parsed;
}

}  // namespace penumbra::app
