#pragma once

#include <string>

#include <sys/epoll.h>

#include "sim/os/kernel/network.h"

namespace penumbra::sim::kernel {

/// A NETLINK_SOCK_DIAG socket. It answers the request for one TCP socket of its machine.
class SocketDiag final : public Descriptor {
  public:
    SocketDiag(Scheduler& scheduler, const Network& network) : Descriptor(scheduler), network_(network) {}

    ssize_t write(std::string_view bytes) override;
    ssize_t read(std::span<char> into) override;
    std::uint32_t events() const override { return response_.empty() ? EPOLLOUT : EPOLLIN | EPOLLOUT; }

  private:
    const Network& network_;
    std::string response_;
};

}  // namespace penumbra::sim::kernel
