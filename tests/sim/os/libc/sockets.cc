// TCP sockets and name resolution. No call in a simulation reaches a real socket or a real resolver.

#include <algorithm>
#include <cstring>

#include <arpa/inet.h>
#include <fmt/format.h>
#include <linux/netlink.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "sim/os/kernel/socket.h"
#include "sim/os/kernel/socket_diag.h"
#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

namespace {

std::optional<Address> decode(const sockaddr* address, socklen_t size) {
    if (size < sizeof(sockaddr_in) || address->sa_family != AF_INET) return std::nullopt;
    const auto* ipv4 = reinterpret_cast<const sockaddr_in*>(address);
    return Address{ntohl(ipv4->sin_addr.s_addr), ntohs(ipv4->sin_port)};
}

template <typename Value>
int copy_out(const Value& value, void* into, socklen_t* size) {
    std::memcpy(into, &value, std::min<std::size_t>(*size, sizeof value));
    *size = sizeof value;
    return 0;
}

int encode(Address address, sockaddr* into, socklen_t* size) {
    return copy_out(sockaddr_in{AF_INET, htons(address.port), {htonl(address.ip)}, {}}, into, size);
}

Nanos to_timeout(const void* value) {
    const auto& time = *static_cast<const timeval*>(value);
    const Nanos timeout = Seconds(time.tv_sec) + Micros(time.tv_usec);
    return timeout == Nanos(0) ? kNever : timeout;
}

int set_option(Socket::Options& options, int level, int name, const void* value) {
    // Packets are never delayed to fill them, and no port lingers in TIME_WAIT.
    if ((level == IPPROTO_TCP && name == TCP_NODELAY) || (level == SOL_SOCKET && name == SO_REUSEADDR)) return 0;
    // No keepalive probes are sent, so the connection of a vanished peer stays.
    if (level == SOL_SOCKET && name == SO_KEEPALIVE) return 0;
    if (level == IPPROTO_TCP && (name == TCP_KEEPIDLE || name == TCP_KEEPINTVL || name == TCP_KEEPCNT)) return 0;
    if (level == SOL_SOCKET && name == SO_LINGER) {
        const auto& wanted = *static_cast<const linger*>(value);
        options.resets_at_close = wanted.l_onoff != 0 && wanted.l_linger == 0;
    } else if (level == SOL_SOCKET && name == SO_REUSEPORT) {
        options.reuses_port = *static_cast<const int*>(value) != 0;
    } else if (level == SOL_SOCKET && name == SO_RCVTIMEO) {
        options.receive_timeout = to_timeout(value);
    } else if (level == SOL_SOCKET && name == SO_SNDTIMEO) {
        options.send_timeout = to_timeout(value);
    } else {
        Kernel::running()->unsupported(fmt::format("setting the socket option {} of level {}", name, level));
    }
    return 0;
}

void require_known(int flags) {
    if ((flags & ~(MSG_NOSIGNAL | MSG_DONTWAIT | MSG_PEEK)) != 0)
        Kernel::running()->unsupported(fmt::format("the message flags {:#x}", flags));
}

/// The one result of a simulated getaddrinfo(). glibc allocates its own in the same way, so its freeaddrinfo() fits.
struct Resolved {
    addrinfo info;
    sockaddr_in address;
};

}  // namespace

extern "C" {

int socket(int family, int type, int protocol) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(socket)(family, type, protocol);
    if (family == AF_INET6) return to_libc(-EAFNOSUPPORT);
    if (family == AF_NETLINK && protocol == NETLINK_SOCK_DIAG)
        return system->descriptors()
            .open<SocketDiag>(system->program(), system->scheduler(), system->network())
            .number();
    if (family != AF_INET || (type & ~(SOCK_NONBLOCK | SOCK_CLOEXEC)) != SOCK_STREAM)
        system->unsupported("other sockets than TCP");
    Socket& opened = system->network().open_socket(system->program());
    opened.set_blocking((type & SOCK_NONBLOCK) == 0);
    return opened.number();
}

int bind(int descriptor, const sockaddr* address, socklen_t size) noexcept {
    if (!Kernel::running()) return REAL(bind)(descriptor, address, size);
    const auto local = decode(address, size);
    return with<Socket>(descriptor, [&](Socket& target) { return local ? target.bind(*local) : -EAFNOSUPPORT; });
}

int listen(int descriptor, int backlog) noexcept {
    if (!Kernel::running()) return REAL(listen)(descriptor, backlog);
    return with<Socket>(descriptor, [](Socket& target) { return target.listen(); });
}

int accept4(int descriptor, sockaddr* address, socklen_t* size, int flags) {
    auto* system = Kernel::running();
    if (!system) return REAL(accept4)(descriptor, address, size, flags);
    return with<Socket>(descriptor, [&](Socket& listener) {
        const int number = listener.accept();
        if (number < 0) return number;
        auto& accepted = static_cast<Socket&>(*system->descriptors().find(number));
        accepted.set_blocking((flags & SOCK_NONBLOCK) == 0);
        if (address) encode(accepted.remote(), address, size);
        return number;
    });
}

int accept(int descriptor, sockaddr* address, socklen_t* size) {
    return accept4(descriptor, address, size, 0);
}

int connect(int descriptor, const sockaddr* address, socklen_t size) {
    if (!Kernel::running()) return REAL(connect)(descriptor, address, size);
    const auto remote = decode(address, size);
    return with<Socket>(descriptor, [&](Socket& target) { return remote ? target.connect(*remote) : -EAFNOSUPPORT; });
}

int shutdown(int descriptor, int how) noexcept {
    if (!Kernel::running()) return REAL(shutdown)(descriptor, how);
    return with<Socket>(descriptor, [&](Socket& target) { return target.shutdown(how); });
}

ssize_t send(int descriptor, const void* data, std::size_t size, int flags) {
    if (!Kernel::running()) return REAL(send)(descriptor, data, size, flags);
    require_known(flags);
    return with<Socket>(descriptor, [&](Socket& to) { return to.send({static_cast<const char*>(data), size}, flags); });
}

ssize_t recv(int descriptor, void* into, std::size_t size, int flags) {
    if (!Kernel::running()) return REAL(recv)(descriptor, into, size, flags);
    require_known(flags);
    return with<Socket>(descriptor,
                        [&](Socket& from) { return from.receive({static_cast<char*>(into), size}, flags); });
}

ssize_t sendmsg(int descriptor, const msghdr* message, int flags) {
    if (!Kernel::running()) return REAL(sendmsg)(descriptor, message, flags);
    const auto bytes = gather(message->msg_iov, message->msg_iovlen);
    return send(descriptor, bytes.data(), bytes.size(), flags);
}

/// Fills only the first buffer that has room, since a read may always be short.
ssize_t recvmsg(int descriptor, msghdr* message, int flags) {
    if (!Kernel::running()) return REAL(recvmsg)(descriptor, message, flags);
    message->msg_namelen = 0;
    message->msg_controllen = 0;
    message->msg_flags = 0;
    for (const auto& part : std::span(message->msg_iov, message->msg_iovlen)) {
        if (part.iov_len > 0) return recv(descriptor, part.iov_base, part.iov_len, flags);
    }
    return 0;
}

int getsockname(int descriptor, sockaddr* address, socklen_t* size) noexcept {
    if (!Kernel::running()) return REAL(getsockname)(descriptor, address, size);
    return with<Socket>(descriptor, [&](const Socket& target) { return encode(target.local(), address, size); });
}

int getpeername(int descriptor, sockaddr* address, socklen_t* size) noexcept {
    if (!Kernel::running()) return REAL(getpeername)(descriptor, address, size);
    return with<Socket>(descriptor, [&](const Socket& target) {
        return target.is_connected() ? encode(target.remote(), address, size) : -ENOTCONN;
    });
}

int setsockopt(int descriptor, int level, int name, const void* value, socklen_t size) noexcept {
    if (!Kernel::running()) return REAL(setsockopt)(descriptor, level, name, value, size);
    return with<Socket>(descriptor, [&](Socket& target) { return set_option(target.options(), level, name, value); });
}

int getsockopt(int descriptor, int level, int name, void* value, socklen_t* size) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(getsockopt)(descriptor, level, name, value, size);
    if (level == IPPROTO_TCP && name == TCP_INFO) {
        return with<Socket>(descriptor, [&](const Socket& target) {
            tcp_info info{};
            info.tcpi_retransmits = target.is_unacknowledged() ? 1 : 0;
            return copy_out(info, value, size);
        });
    }
    if (level != SOL_SOCKET || name != SO_ERROR)
        system->unsupported(fmt::format("reading the socket option {} of level {}", name, level));
    return with<Socket>(descriptor, [&](Socket& target) { return copy_out(target.take_error(), value, size); });
}

/// Knows IPv4 addresses and "localhost", with numeric ports.
int getaddrinfo(const char* host, const char* service, const addrinfo* hints, addrinfo** found) {
    if (!Kernel::running()) return REAL(getaddrinfo)(host, service, hints, found);
    sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
    if (!host && hints && (hints->ai_flags & AI_PASSIVE) != 0) address.sin_addr.s_addr = INADDR_ANY;
    if (host && std::strcmp(host, "localhost") != 0 && inet_pton(AF_INET, host, &address.sin_addr) != 1)
        return EAI_NONAME;
    if (service) {
        char* end = nullptr;
        const auto port = std::strtoul(service, &end, 10);
        if (*end != '\0' || port > UINT16_MAX) return EAI_SERVICE;
        address.sin_port = htons(static_cast<std::uint16_t>(port));
    }
    auto* const resolved = static_cast<Resolved*>(std::malloc(sizeof(Resolved)));
    if (!resolved) return EAI_MEMORY;
    *resolved = {{0, AF_INET, SOCK_STREAM, IPPROTO_TCP, sizeof address, reinterpret_cast<sockaddr*>(&resolved->address),
                  nullptr, nullptr},
                 address};
    *found = &resolved->info;
    return 0;
}

}  // extern "C"

}  // namespace penumbra::sim::libc
