#include "sim/os/kernel/socket_diag.h"

#include <cstring>
#include <utility>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "sim/os/kernel/socket.h"

namespace penumbra::sim::kernel {

namespace {

template <typename Body>
std::string netlink_message(std::uint16_t type, const Body& body) {
    const nlmsghdr header{.nlmsg_len = sizeof(nlmsghdr) + sizeof body, .nlmsg_type = type};
    return std::string(reinterpret_cast<const char*>(&header), sizeof header)
        .append(reinterpret_cast<const char*>(&body), sizeof body);
}

}  // namespace

ssize_t SocketDiag::write(std::string_view bytes) {
    inet_diag_req_v2 request{};
    if (bytes.size() != sizeof(nlmsghdr) + sizeof request) return -EINVAL;
    std::memcpy(&request, bytes.data() + sizeof(nlmsghdr), sizeof request);
    const auto& id = request.id;
    const Socket* const found = network_.connection(*owner().machine, {ntohl(id.idiag_src[0]), ntohs(id.idiag_sport)},
                                                    {ntohl(id.idiag_dst[0]), ntohs(id.idiag_dport)});
    if (found) {
        const inet_diag_msg record{.idiag_family = AF_INET,
                                   .idiag_state = TCP_ESTABLISHED,
                                   .id = id,
                                   .idiag_uid = found->owner().user.value_or(geteuid()),
                                   .idiag_inode = static_cast<std::uint32_t>(found->number())};
        response_ = netlink_message(SOCK_DIAG_BY_FAMILY, record);
    } else {
        response_ = netlink_message(NLMSG_ERROR, nlmsgerr{.error = -ENOENT});
    }
    return static_cast<ssize_t>(bytes.size());
}

ssize_t SocketDiag::read(std::span<char> into) {
    if (response_.empty()) return -EAGAIN;
    return static_cast<ssize_t>(std::exchange(response_, {}).copy(into.data(), into.size()));
}

}  // namespace penumbra::sim::kernel
