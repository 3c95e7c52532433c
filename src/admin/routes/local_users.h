#pragma once

#include <sys/types.h>

#include "base/result.h"

/// Who may use an admin API without tokens. These functions block on the host's user database.
namespace penumbra::admin {

/// Whether the user database has this group as the user's primary group or a supplementary one.
bool is_in_group(uid_t user, const char* group_name);

/// Passes if the other end of the connection belongs to the user of this process, to root, or to a member of the
/// package's group. The group of this process does not count, because it may be one that all users share.
Status check_local_user(int connection);

}  // namespace penumbra::admin
