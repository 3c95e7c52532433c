#include "app/settings/admin_tokens.h"

#include <map>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <yaml-cpp/yaml.h>

#include "runtime/endpoint.h"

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

    Result<admin::Access> read(const YAML::Node& root) {
        if (!root.IsMap() || root.size() == 0) return fail(wrong(root, fmt::format("expected NAME: {}", kForm)));
        for (const auto& entry : root) {
            const auto name = entry.first.as<std::string>();
            if (!names_.insert(name).second) return fail(wrong(entry.first, fmt::format("`{}` appears twice", name)));
            if (!entry.second.IsMap()) return fail(wrong(entry.first, fmt::format("`{}` requires {}", name, kForm)));
            TRY(const auto fields, read_fields(entry.second));
            TRY(take(entry.first, name, fields));
        }
        return std::move(access_);
    }

  private:
    Error wrong(const YAML::Node& at, const std::string& what) const {
        return {Errc::invalid_argument, fmt::format("{}:{}: {}", where_, at.Mark().line + 1, what)};
    }

    Result<Entry> read_fields(const YAML::Node& fields) const {
        Entry read;
        const std::map<std::string, std::string*> known{
            {"role", &read.role}, {"token", &read.token}, {"common-name", &read.common_name}};
        for (const auto& field : fields) {
            const auto key = field.first.as<std::string>();
            const auto found = known.find(key);
            if (found == known.end())
                return fail(
                    wrong(field.first, fmt::format("unknown key `{}`; expected role, token and common-name", key)));
            if (!field.second.IsScalar() || field.second.as<std::string>().empty())
                return fail(wrong(field.first, fmt::format("`{}` must be a string", key)));
            *found->second = field.second.as<std::string>();
        }
        return read;
    }

    Status take(const YAML::Node& at, const std::string& name, const Entry& entry) {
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
    std::set<std::string> names_, tokens_, common_names_;
    admin::Access access_;
};

Result<admin::Access> read_admin_tokens(const std::filesystem::path& file) {
    const auto where = fmt::format("--admin-tokens {}", file.native());
    try {
        return Reader(where).read(YAML::LoadFile(file.native()));
    } catch (const YAML::BadFile&) {
        return fail(Errc::not_found, fmt::format("{}: cannot be read", where));
    } catch (const YAML::Exception& error) {
        return fail(Errc::invalid_argument, fmt::format("{}:{}: {}", where, error.mark.line + 1, error.msg));
    }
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
