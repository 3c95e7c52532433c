#include "app/settings/login_map.h"

#include <string>
#include <string_view>

#include <fmt/format.h>

#include "yaml/map_file.h"

namespace penumbra::app {

namespace {

Failure refuse_login_map(const std::filesystem::path& file, yaml::Mark at, std::string_view what) {
    return fail(Errc::invalid_argument, fmt::format("--login-map {}:{}: {}", file.native(), at.line, what));
}

Result<cluster::Credentials> read_user(const yaml::Node::Entry& user, const std::filesystem::path& file) {
    if (!user.value.is_map())
        return refuse_login_map(file, user.mark, "expected USER: {username: NAME, password: PASSWORD}");
    cluster::Credentials credentials;
    for (const auto& [key, at, value] : user.value.entries) {
        // This key is not quoted, because it may be what follows a comma in a password.
        if (!value.is_scalar())
            return refuse_login_map(file, at, "username and password must be strings; put them in quotes");
        if (key != "username" && key != "password")
            return refuse_login_map(file, at, fmt::format("unknown key `{}`; expected username and password", key));
        (key == "username" ? credentials.username : credentials.password) = value.text;
    }
    if (credentials.username.empty()) return refuse_login_map(file, user.value.mark, "the username is missing");
    return credentials;
}

}  // namespace

Status read_login_map(const std::filesystem::path& file, proxy::LoginPolicy& policy) {
    const auto root = yaml::read_map_file(file);
    if (!root) return fail(root.error().in("--login-map"));
    // An editor empties the file for a moment, and a reload must not take that for the end of all logins.
    if (root.value().mark.line == 0) return refuse_login_map(file, {.line = 1}, "expected the keys source and target");
    for (const auto& [key, at, users] : root.value().entries) {
        if (key != "source" && key != "target")
            return refuse_login_map(file, at, fmt::format("unknown key `{}`; expected source and target", key));
        if (!users.is_map() && !users.is_null())
            return refuse_login_map(file, at, fmt::format("`{}` must be a map of users", key));
        for (const auto& user : users.entries) {
            TRY(policy.names[key == "source" ? 0 : 1][user.key], read_user(user, file));
        }
    }
    return ok();
}

}  // namespace penumbra::app
