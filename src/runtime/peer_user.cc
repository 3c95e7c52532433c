#include "runtime/peer_user.h"

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <fstream>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "runtime/endpoint.h"

namespace penumbra {

namespace {

Failure peer_is_gone() {
    return fail(Errc::closed, "the kernel knows no open socket at the other end of the connection");
}

/// `end_of` is getsockname or getpeername.
Result<Endpoint> endpoint_of(int connection, int (*end_of)(int, sockaddr*, socklen_t*)) {
    sockaddr_in6 storage{};
    socklen_t size = sizeof storage;
    auto* const address = reinterpret_cast<sockaddr*>(&storage);
    if (end_of(connection, address, &size) != 0) return peer_is_gone();
    return Endpoint::from_sockaddr(address, size);
}

/// The kernel's record of the socket from `from` to `to`. A request for IPv4 also finds an IPv6 socket with mapped
/// addresses.
Result<inet_diag_msg> find_tcp_socket(const Endpoint& from, const Endpoint& to) {
    constexpr std::uint32_t kLoopbackInterface = 1;
    struct {
        nlmsghdr header;
        inet_diag_req_v2 body;
    } request{};
    request.header = {.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST};
    request.body.sdiag_family = static_cast<std::uint8_t>(from.raw()->sa_family);
    request.body.sdiag_protocol = IPPROTO_TCP;
    auto& id = request.body.id;
    id.idiag_sport = htons(from.port());
    id.idiag_dport = htons(to.port());
    std::memcpy(id.idiag_src, from.address().data(), from.address().size());
    std::memcpy(id.idiag_dst, to.address().data(), to.address().size());
    id.idiag_if = kLoopbackInterface;
    id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

    const int kernel = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (kernel < 0 && errno == EAFNOSUPPORT)
        return fail(Errc::unsupported,
                    "a sandbox forbids AF_NETLINK; add it to RestrictAddressFamilies of the service");
    if (kernel < 0) return fail(system_error("cannot open", "an AF_NETLINK socket", errno));
    struct {
        nlmsghdr header;
        inet_diag_msg body;
    } response{};
    // The kernel answers within the write. The read cuts off the attributes that follow the record.
    const auto size = ::write(kernel, &request, sizeof request) < 0 ? -1 : ::read(kernel, &response, sizeof response);
    int error = errno;
    ::close(kernel);
    if (size == sizeof response && response.header.nlmsg_type == SOCK_DIAG_BY_FAMILY) return response.body;
    if (size >= 0) {
        std::memcpy(&error, &response.body, sizeof error);  // nlmsgerr begins with the negated errno
        error = -error;
    }
    return error == ENOENT ? peer_is_gone() : fail(system_error("cannot ask", "sock_diag", error));
}

/// In a user namespace, all users from outside have the number of `nobody`.
bool stands_for_unknown_users(uid_t user) {
    constexpr uid_t kOverflowUser = 65534;
    if (user != kOverflowUser) return false;
    std::uint64_t inside = 0, outside = 0, count = 0;
    std::ifstream("/proc/self/uid_map") >> inside >> outside >> count;
    return count != UINT32_MAX;
}

}  // namespace

Result<uid_t> peer_user(int connection) {
    TRY(const auto ours, endpoint_of(connection, ::getsockname));
    TRY(const auto theirs, endpoint_of(connection, ::getpeername));
    TRY(const auto found, find_tcp_socket(theirs, ours));
    // A closed socket has no inode, and may show the user 0. Without a connection, the kernel returns a listener of
    // that port. A peer that has only shut down its writing is still there.
    const auto state = found.idiag_state;
    if (found.idiag_inode == 0 || (state != TCP_ESTABLISHED && state != TCP_FIN_WAIT1 && state != TCP_FIN_WAIT2))
        return peer_is_gone();
    // After a reset, the same ports could belong to the connection of another user.
    TRY(endpoint_of(connection, ::getpeername));
    if (stands_for_unknown_users(found.idiag_uid))
        return fail(Errc::unsupported, "the user is outside the user namespace of this process");
    return found.idiag_uid;
}

}  // namespace penumbra
