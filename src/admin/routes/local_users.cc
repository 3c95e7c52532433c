#include "admin/routes/local_users.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <unistd.h>

#include "runtime/peer_user.h"

namespace penumbra::admin {

namespace {

/// deploy/package/postinst creates it.
constexpr const char* kPackageGroup = "penumbra";
/// An entry of a group lists all its members.
constexpr std::size_t kLargestDatabaseEntry = 1 << 20;

struct UnixAccount {
    std::string name;
    gid_t primary_group = 0;
};

std::optional<UnixAccount> account_of(uid_t user) {
    const auto buffer = std::make_unique_for_overwrite<char[]>(kLargestDatabaseEntry);
    passwd entry{};
    passwd* found = nullptr;
    if (::getpwuid_r(user, &entry, buffer.get(), kLargestDatabaseEntry, &found) != 0 || !found) return std::nullopt;
    return UnixAccount{entry.pw_name, entry.pw_gid};
}

std::optional<gid_t> group_number_of(const char* name) {
    const auto buffer = std::make_unique_for_overwrite<char[]>(kLargestDatabaseEntry);
    group entry{};
    group* found = nullptr;
    if (::getgrnam_r(name, &entry, buffer.get(), kLargestDatabaseEntry, &found) != 0 || !found) return std::nullopt;
    return entry.gr_gid;
}

std::string user_name_of(uid_t user) {
    const auto account = account_of(user);
    return account ? account->name : std::to_string(user);
}

}  // namespace

bool is_in_group(uid_t user, const char* group_name) {
    const auto wanted = group_number_of(group_name);
    const auto account = wanted ? account_of(user) : std::nullopt;
    if (!account) return false;
    int count = 64;
    std::vector<gid_t> groups;
    // A list that is too short returns the count that it requires.
    do {
        groups.resize(static_cast<std::size_t>(count));
    } while (::getgrouplist(account->name.c_str(), account->primary_group, groups.data(), &count) < 0 &&
             static_cast<std::size_t>(count) > groups.size());
    groups.resize(static_cast<std::size_t>(count));
    return std::ranges::contains(groups, *wanted);
}

Status check_local_user(int connection) {
    const auto user = peer_user(connection);
    const auto own = ::geteuid();
    if (user && (*user == own || *user == 0 || is_in_group(*user, kPackageGroup))) return ok();
    const auto cause = user ? fmt::format("you are the user {}, so use sudo or join that group", user_name_of(*user))
                            : fmt::format("your user is unknown: {}", user.error().what);
    return fail(Errc::invalid_argument,
                fmt::format("without --admin-tokens, the admin API serves only the user who runs Penumbra ({}), root "
                            "and members of the group {}; {}",
                            user_name_of(own), kPackageGroup, cause));
}

}  // namespace penumbra::admin
