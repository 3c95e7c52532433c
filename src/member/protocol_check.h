#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"
#include "etcd/client.h"
#include "runtime/async.h"

/// Keeps proxies of two fleet protocols apart. `version` is that of this program, for the messages.
namespace penumbra::member {

/// Fails if the fleet has a later protocol, or if more than `tolerated` proxies of an earlier one are present in etcd.
/// Blocks, and changes nothing.
Status check_protocol(const etcd::Options& etcd, const std::string& version, std::size_t tolerated);

/// The first step of a start. It waits until no proxy of an earlier protocol runs, and fails if one still does at `by`.
/// A proxy that is no worker then stores this protocol as the fleet's, so that no such proxy starts again.
Task<Status> enter_protocol(etcd::Options etcd, std::string version, bool is_worker, Deadline by, StopSignal* stop);

}  // namespace penumbra::member
