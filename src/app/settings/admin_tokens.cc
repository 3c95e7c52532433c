#include "app/settings/admin_tokens.h"

#include <map>
#include <set>
#include <string>
#include <utility>

#include <boost/algorithm/string/trim.hpp>
#include <fmt/format.h>

#include "runtime/endpoint.h"
#include "yaml/map_file.h"

namespace penumbra::app {

namespace {

constexpr std::size_t kShortestToken = 16;

constexpr std::string_view kForm = "{role: viewer or operator, token: SECRET}, or common-name instead of token";

/// What stands behind a name.
struct Entry {
    std::string role, token, common_name;
};

class Reader {
  public:
    explicit Reader(std::string where) : where_(std::move(where)) {}

    Result<admin::Access> read(const yaml::Node& root) {
        if (root.empty()) return fail(wrong({.line = 1}, fmt::format("expected NAME: {}", kForm)));
        for (const auto& [name, at, value] : root.entries) {
            if (!value.is_map()) return fail(wrong(at, fmt::format("`{}` requires {}", name, kForm)));
            TRY(const auto fields, read_fields(value));
            TRY(take(at, name, fields));
        }
        return std::move(access_);
    }

  private:
    Error wrong(yaml::Mark at, const std::string& what) const {
        return {Errc::invalid_argument, fmt::format("{}:{}: {}", where_, at.line, what)};
    }

    Result<Entry> read_fields(const yaml::Node& fields) const {
        Entry read;
        const std::map<std::string, std::string*> known{
            {"role", &read.role}, {"token", &read.token}, {"common-name", &read.common_name}};
        for (const auto& [key, at, value] : fields.entries) {
            // This key is not quoted, because it may be what follows a comma in a token.
            if (!value.is_scalar() || value.empty())
                return fail(wrong(at, "role, token and common-name must be strings; put them in quotes"));
            const auto found = known.find(key);
            if (found == known.end())
                return fail(wrong(at, fmt::format("unknown key `{}`; expected role, token and common-name", key)));
            // HTTP drops the blanks around a header's value, so a token with them would never match.
            *found->second = boost::trim_copy(value.text);
        }
        return read;
    }

    Status take(yaml::Mark at, const std::string& name, const Entry& entry) {
        if (entry.role != "viewer" && entry.role != "operator") {
            return fail(
                wrong(at, fmt::format("the role of `{}` is `{}`; expected viewer or operator", name, entry.role)));
        }
        const admin::Identity identity{name, entry.role == "viewer" ? admin::Role::viewer : admin::Role::operator_};
        if (!entry.token.empty() || entry.common_name.empty()) {
            if (entry.token.size() < kShortestToken) {
                return fail(
                    wrong(at, fmt::format("the token of `{}` has fewer than {} characters", name, kShortestToken)));
            }
            if (!tokens_.insert(entry.token).second)
                return fail(wrong(at, fmt::format("`{}` has the same token as another user", name)));
            access_.add(identity, entry.token);
        }
        if (!entry.common_name.empty()) {
            if (!common_names_.insert(entry.common_name).second)
                return fail(wrong(at, fmt::format("`{}` has the same common-name as another user", name)));
            access_.add_certificate(identity, entry.common_name);
        }
        return ok();
    }

    const std::string where_;
    std::set<std::string> tokens_, common_names_;
    admin::Access access_;
};

Result<admin::Access> read_admin_tokens(const std::filesystem::path& file) {
    const auto root = yaml::read_map_file(file);
    if (!root) return fail(root.error().in("--admin-tokens"));
    return Reader(fmt::format("--admin-tokens {}", file.native())).read(root.value());
}

}  // namespace

Result<admin::Access> admin_access(const Settings& settings) {
    TRY(const auto at, Endpoint::parse(settings.admin(), 8080));
    if (settings.admin_tokens().empty()) {
        if (is_loopback(at)) return admin::Access();
        return fail(Errc::invalid_argument,
                    fmt::format("--admin {}: anyone who reaches it could move tenants; restrict access with "
                                "--admin-tokens FILE, or listen on a loopback address",
                                to_string(at)));
    }
    TRY(auto access, read_admin_tokens(settings.admin_tokens()));
    if (access.knows_certificates() && settings.admin_tls.client_auth() == "none") {
        return fail(Errc::invalid_argument,
                    fmt::format("--admin-tokens {}: common-name requires client certificates; give "
                                "--admin-tls.client-ca FILE and --admin-tls.client-auth optional",
                                settings.admin_tokens().native()));
    }
    return access;
}

bool is_loopback(const Endpoint& at) {
    const auto host = at.host();
    return host.starts_with("127.") || host == "::1";
}

}  // namespace penumbra::app
