#pragma once

#include "base/error.h"

namespace penumbra::app {

/// The exit status of a process that could not start. It is 2 if a cluster or etcd refuses the configured login, and 1
/// otherwise. The systemd unit does not restart after 2.
int exit_status_of(const Error& error);

}  // namespace penumbra::app
