#pragma once

#include <string_view>

/// The first bytes of a Links::call() tell its kind. Any other call is one of abandoned_write_call.h, or a part of a
/// journal. That part begins with its term, which never gets so high.
namespace penumbra::member {

inline constexpr std::string_view kLeaseCall = "lease:";  ///< see lease_codec.h
inline constexpr std::string_view kShareCall = "share:";  ///< see ShareCall
inline constexpr std::string_view kUsageCall = "usage:";  ///< see UsageSender

// These calls have no further bytes.
/// Follower to leader: the next ShareReport has news.
inline constexpr std::string_view kShareRequest = "share?";
/// The receiver reads the state and publishes its routes before it replies. See await_closures().
inline constexpr std::string_view kClosureCall = "closures:";
/// See collect_late_writes().
inline constexpr std::string_view kLateWriteCall = "late-writes:";

}  // namespace penumbra::member
