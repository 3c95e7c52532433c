#include "etcd/options.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

namespace penumbra::etcd {

namespace {
constexpr std::string_view kScheme = "etcd://";
constexpr std::uint16_t kPort = 2379;
}  // namespace

bool is_etcd(std::string_view place) {
    return place.starts_with(kScheme);
}

Result<Options> parse_etcd(std::string_view place) {
    const auto wrong = [&](std::string_view why) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: {}. The format is etcd://HOST:2379,HOST2:2379/NAME", place, why));
    };
    if (!is_etcd(place)) return wrong("this is not an etcd URL");
    const auto rest = place.substr(kScheme.size());
    const auto slash = rest.find('/');
    Options options;
    if (slash != std::string_view::npos) options.name = rest.substr(slash + 1);
    const auto plain = [](unsigned char c) { return std::isalnum(c) || c == '-' || c == '_' || c == '.'; };
    if (options.name.empty()) return wrong("NAME is missing; it separates deployments that share one etcd");
    if (!std::ranges::all_of(options.name, plain))
        return wrong("NAME may contain only letters, digits, '-', '_' and '.'");
    auto members = rest.substr(0, slash);
    if (members.find('@') != std::string_view::npos)
        return wrong("the URL cannot contain credentials; use --state-user and --state-password");
    while (!members.empty()) {
        const auto comma = members.find(',');
        auto member = HostPort::parse(members.substr(0, comma), kPort);
        if (!member) return wrong(member.error().what);
        options.members.push_back(std::move(member).value());
        members = comma == std::string_view::npos ? "" : members.substr(comma + 1);
    }
    if (options.members.empty()) return wrong("the host is missing");
    return options;
}

std::string to_string(const Options& options) {
    std::string members;
    for (const auto& member : options.members) members += (members.empty() ? "" : ",") + to_string(member);
    return fmt::format("{}{}/{}", kScheme, members, options.name);
}

}  // namespace penumbra::etcd
