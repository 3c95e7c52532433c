#pragma once

#include <compare>
#include <string>
#include <string_view>

namespace penumbra::cluster {

/// Every connection of Penumbra gives this as its driver's name.
inline constexpr std::string_view kDriverName = "Penumbra";
/// The ConnectionOptions::mark of a command that has no state, and passes no application's write.
inline constexpr std::string_view kCommandMark = "command";

/// A client as a node lists it.
struct ClientName {
    std::string user;
    std::string address;
    std::string driver;
    auto operator<=>(const ClientName&) const = default;

    /// `pattern` is a user, an address or a driver, or USER@ADDRESS. It may contain `*`.
    bool matches(const std::string& pattern) const;
};

}  // namespace penumbra::cluster
