#include "etcd/gateway.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <openssl/evp.h>

#include "etcd/json_fields.h"

namespace penumbra::etcd {

namespace json = boost::json;

namespace {

constexpr std::size_t kMaxResponseBytes = 256 << 20;

/// The codes of gRPC that we tell apart.
enum Code : std::int64_t {
    invalid_argument = 3,
    not_found = 5,
    permission_denied = 7,
    resource_exhausted = 8,
    out_of_range = 11,
    unauthenticated = 16
};

}  // namespace

Result<std::vector<Endpoint>> look_up(const Options& options) {
    std::vector<Endpoint> all;
    Error last;
    for (const auto& member : options.members) {
        auto found = resolve(member);
        if (!found) {
            last = found.error();
            continue;
        }
        if (options.tls) options.tls->known_as(member.host, found.value());
        all.insert(all.end(), found.value().begin(), found.value().end());
    }
    if (all.empty()) return fail(std::move(last).in(to_string(options)));
    return all;
}

bool is_full(const Error& error) {
    return error.code == Errc::overloaded && error.detail == Code::resource_exhausted;
}

bool is_denied(const Error& error) {
    return error.code == Errc::invalid_argument && error.detail == Code::permission_denied;
}

bool may_have_applied(const Error& error) {
    return error.code == Errc::timeout || error.code == Errc::unavailable || is_full(error);
}

Result<json::object> Gateway::call(std::string_view path, const json::object& request, std::optional<Nanos> timeout) {
    const auto body = json::serialize(request);
    Errc code = Errc::unavailable;
    std::string failures;
    for (std::size_t tried = 0; tried < addresses_.size(); ++tried, ++present_) {
        if (stop_.stop_requested()) return fail(Errc::timeout, to_string(options_) + ": the call was cancelled");
        // The first of several members gets half the time, so that a fleet keeps its lease when that member hangs.
        const auto wait = timeout.value_or(options_.timeout) / (tried == 0 && addresses_.size() > 1 ? 2 : 1);
        auto answer = call_member(path, body, Deadline::in(Clock::system(), wait));
        if (answer) return answer;
        const auto& error = answer.error();
        if (error.code != Errc::unavailable && error.code != Errc::timeout) return answer;
        if (error.code == Errc::timeout) code = Errc::timeout;
        failures += fmt::format("{}{}: {}", failures.empty() ? "" : "; ", to_string(member()), error.what);
        connection_.reset();
    }
    return fail(
        code, fmt::format("{}: no etcd member responded ({}). Check that etcd is running and reachable from this host",
                          to_string(options_), failures));
}

/// After Errc::unavailable or Errc::timeout, another member may be able to serve the request.
Result<json::object> Gateway::call_member(std::string_view path, const std::string& body, Deadline by) {
    if (!options_.user.empty() && token_.empty()) {
        TRY(log_in(by));
    }
    auto answer = ask(path, body, by);
    // etcd forgets a token after some minutes, and when users or roles change.
    if (!answer && answer.error().detail == Code::unauthenticated && !options_.user.empty()) {
        TRY(log_in(by));
        answer = ask(path, body, by);
    }
    return answer;
}

Status Gateway::log_in(Deadline by) {
    token_.clear();
    Result<json::object> answered = json::object();
    for (const auto& password : options_.password.candidates()) {
        const json::object login{{"name", options_.user}, {"password", password}};
        answered = ask("/v3/auth/authenticate", json::serialize(login), by);
        if (answered) options_.password.note_accepted(password);
        if (answered || answered.error().code != Errc::invalid_argument) break;
    }
    TRY(const auto answer, std::move(answered));
    const auto* token = answer.if_contains("token");
    if (!token || !token->is_string())
        return fail(Errc::malformed, fmt::format("{}: the login response contains no token", to_string(options_)));
    token_ = std::string(token->get_string());
    return ok();
}

Result<json::object> Gateway::ask(std::string_view path, const std::string& body, Deadline by) {
    auto answered = post(path, body, by);
    if (!answered) return fail(std::move(answered).error());
    boost::system::error_code error;
    auto document = json::parse(answered.value().body, error);
    if (answered.value().body.starts_with("CommonName")) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: with authentication enabled, etcd refuses a client certificate that has a common "
                                "name. Set --state-tls.cert to a certificate without one (subject \"O=penumbra\")",
                                to_string(options_)));
    }
    if (error || !document.is_object()) {
        if (answered.value().status >= 500)
            return fail(Errc::unavailable, fmt::format("HTTP {}", answered.value().status));
        return fail(Errc::malformed, fmt::format("{}: the response (HTTP {}) is not from etcd 3.4 or later. Check that "
                                                 "this is its client port, and whether it requires TLS (--state-tls.*)",
                                                 to_string(options_), answered.value().status));
    }
    if (answered.value().status != 200) return fail(explain(document, answered.value().status));
    // A streaming call, such as a lease renewal, reports its error in the body.
    if (const auto& refusal = field(document, "error"); refusal.is_object()) return fail(explain(refusal, 200));
    return std::move(document.get_object());
}

Result<http::Response> Gateway::post(std::string_view path, const std::string& body, Deadline by) {
    const http::Headers headers{
        {"Host", to_string(member())}, {"Content-Type", "application/json"}, {"Authorization", token_}};
    for (;;) {
        if (!connection_) {
            connection_ = std::make_unique<http::Client>(http::Destination{
                .addresses = {member()}, .tls = options_.tls, .max_response_bytes = kMaxResponseBytes});
        }
        const bool was_open = connection_->is_connected();
        auto answer = connection_->send({"POST", std::string(path), headers, body, true}, by, stop_);
        if (answer) return answer;
        connection_.reset();
        auto& error = answer.error();
        if (was_open && error.code == Errc::closed) continue;  // it restarted, or closes idle connections
        if (error.code == Errc::closed && !options_.tls) error.what += "; if it requires TLS, set --state-tls.ca";
        if (error.code == Errc::malformed) error.what += "; check that this is its client port";
        const bool was_sent = error.code != Errc::unavailable && error.code != Errc::unsupported;
        return fail(was_sent ? Errc::timeout : Errc::unavailable, std::move(error.what));
    }
}

Error Gateway::explain(const json::value& refusal, unsigned status) const {
    const auto said = text(refusal, field(refusal, "message").is_string() ? "message" : "error");
    const auto code = static_cast<std::int32_t>(number(refusal, "code"));
    const auto has = [&](std::string_view part) { return said.find(part) != std::string::npos; };
    const auto made = [&](Errc errc, std::string_view remedy) {
        return Error{errc,
                     fmt::format("{}: {}{}{}", to_string(options_), said.empty() ? "refused" : said,
                                 remedy.empty() ? "" : ". ", remedy),
                     code};
    };
    if (has("database space exceeded")) {
        return made(Errc::overloaded,
                    "etcd is full (alarm NOSPACE) and refuses writes. Run `etcdctl compact`, `etcdctl defrag`, then "
                    "`etcdctl alarm disarm`. To prevent this, start etcd with --auto-compaction-retention=1h");
    }
    if (has("invalid user ID or password"))
        return made(Errc::invalid_argument, "Check --state-user and --state-password");
    if (has("user name is empty"))
        return made(Errc::invalid_argument,
                    "This etcd requires authentication: set --state-user and --state-password-file");
    if (has("authentication is not enabled"))
        return made(Errc::invalid_argument,
                    "This etcd has authentication disabled: remove --state-user, or run `etcdctl auth enable`");
    if (code == Code::permission_denied) {
        return made(
            Errc::invalid_argument,
            fmt::format("The role of user '{}' needs `etcdctl role grant-permission ROLE readwrite --prefix=true "
                        "/penumbra/{}/`",
                        options_.user, options_.name));
    }
    if (has("too large") || has("larger than max") || has("too many operations")) {
        return made(Errc::unsupported,
                    "This change exceeds etcd's request limits. Put fewer tenants or tables in one migration, or raise "
                    "etcd's --max-request-bytes and --max-txn-ops");
    }
    if (code == Code::unauthenticated || has("revision of auth store is old")) {
        auto again = made(Errc::invalid_argument, "");
        again.detail = Code::unauthenticated;
        return again;
    }
    if (code == Code::not_found || code == Code::out_of_range) return made(Errc::not_found, "");
    if (has("not supported for learner")) return {Errc::unavailable, said, code};
    if (code == Code::invalid_argument || (status >= 400 && status < 500 && status != 408 && status != 429))
        return made(Errc::invalid_argument, "");
    // No leader, a leader that changed, a request that timed out within etcd.
    return {Errc::unavailable, said, code};
}

std::string to_base64(std::string_view text) {
    std::string out(4 * ((text.size() + 2) / 3) + 1, '\0');
    const int size =
        EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                        reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
    out.resize(static_cast<std::size_t>(size));
    return out;
}

Result<std::string> from_base64(std::string_view text) {
    std::string out(text.size() / 4 * 3 + 1, '\0');
    const int size =
        EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                        reinterpret_cast<const unsigned char*>(text.data()), static_cast<int>(text.size()));
    if (size < 0) return fail(Errc::malformed, "etcd: the response contains invalid base64");
    const auto padding = text.ends_with("==") ? 2 : text.ends_with("=") ? 1 : 0;
    out.resize(static_cast<std::size_t>(size - padding));
    return out;
}

}  // namespace penumbra::etcd
