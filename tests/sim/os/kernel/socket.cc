#include "sim/os/kernel/socket.h"

#include <algorithm>

#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>

namespace penumbra::sim::kernel {

namespace {

/// Linux gives up after six retransmissions of the SYN.
constexpr Seconds kConnectTimeout{127};
/// Some writes arrive in two parts, so that readers meet incomplete messages.
constexpr std::uint64_t kSplitOneIn = 16;

}  // namespace

bool Socket::is_port_taken(Address address) const {
    return std::ranges::any_of(network_.listeners(machine(), address), [this](const Socket* other) {
        return !options_.reuses_port || !other->options_.reuses_port;
    });
}

int Socket::bind(Address address) {
    if (state_ != State::fresh || local_.port != 0) return -EINVAL;
    if (network_.machine_at(address, machine()) != &machine()) return -EADDRNOTAVAIL;
    if (address.port == 0) address.port = network_.choose_port(machine());
    if (is_port_taken(address)) return -EADDRINUSE;
    local_ = address;
    return 0;
}

int Socket::listen() {
    if (state_ == State::listening) return 0;
    if (state_ != State::fresh) return -EINVAL;
    if (local_.port == 0) local_.port = network_.choose_port(machine());
    if (is_port_taken(local_)) return -EADDRINUSE;
    state_ = State::listening;
    return 0;
}

int Socket::accept() {
    const auto deadline = scheduler_.in(options_.receive_timeout);
    while (backlog_.empty()) {
        if (state_ != State::listening) return -EINVAL;
        if (!is_blocking() || !scheduler_.wait(waiters(), deadline, "a connection")) return -EAGAIN;
    }
    const int accepted = backlog_.front()->number();
    backlog_.pop_front();
    return accepted;
}

int Socket::connect(Address address) {
    if (state_ == State::connecting) return -EALREADY;
    if (state_ != State::fresh) return -EISCONN;
    remote_machine_ = network_.machine_at(address, machine());
    if (!remote_machine_) return -ENETUNREACH;
    remote_ = {address.ip == 0 ? INADDR_LOOPBACK : address.ip, address.port};
    if (local_.ip == 0) local_.ip = remote_.is_loopback() ? INADDR_LOOPBACK : machine().ip;
    if (local_.port == 0) local_.port = network_.choose_port(machine());
    network_.record_opener(local_, scheduler_.current());

    state_ = State::connecting;
    connect_timer_ = scheduler_.call_at(scheduler_.in(kConnectTimeout), [this] { end_with(ETIMEDOUT); });
    transmit([this] { on_request_arrived(); });
    if (!is_blocking()) return -EINPROGRESS;
    while (state_ == State::connecting) scheduler_.wait(waiters(), kNever, "connect");
    return is_open() ? -take_error() : -EBADF;
}

/// Runs for the client's socket when its SYN reaches the server's machine.
void Socket::on_request_arrived() {
    if (state_ != State::connecting) return;
    const auto listeners = network_.listeners(*remote_machine_, remote_);
    if (listeners.empty() || network_.route(machine(), *remote_machine_).state == Route::State::cut) {
        network_.transmit(network_.route(*remote_machine_, machine()), {}, [this] { on_reset(); });
        return;
    }
    Socket& listener = *listeners[network_.random().below(listeners.size())];
    Socket& server = network_.open_socket(listener.owner());
    server.state_ = State::connected;
    server.local_ = remote_;
    server.remote_ = local_;
    server.remote_machine_ = &machine();
    server.peer_ = this;
    server.transmit([this, &server] { on_accepted(server); });
    listener.backlog_.push_back(&server);
    listener.notify(EPOLLIN);
}

void Socket::on_accepted(Socket& server) {
    peer_ = &server;
    if (state_ != State::connecting) return transmit_reset();
    scheduler_.cancel(connect_timer_);
    state_ = State::connected;
    notify(EPOLLOUT);
}

ssize_t Socket::send(std::string_view bytes, int flags) {
    const auto deadline = scheduler_.in(options_.send_timeout);
    const bool may_wait = is_blocking() && (flags & MSG_DONTWAIT) == 0;
    std::size_t sent = 0;
    const auto sent_or = [&sent](int error) { return sent > 0 ? static_cast<ssize_t>(sent) : -error; };
    for (;;) {
        if (error_ != 0) return sent > 0 ? static_cast<ssize_t>(sent) : -take_error();
        if (has_sent_end_ || (state_ != State::connected && state_ != State::connecting)) return sent_or(EPIPE);
        if (state_ == State::connected) {
            const auto part = bytes.substr(sent, kWindow - in_window_);
            if (!part.empty()) transmit_data(part);
            sent += part.size();
            if (sent == bytes.size()) break;
        }
        if (!may_wait || !scheduler_.wait(waiters(), deadline, "room in a socket")) return sent_or(EAGAIN);
    }
    scheduler_.maybe_preempt();
    return static_cast<ssize_t>(sent);
}

ssize_t Socket::receive(std::span<char> into, int flags) {
    const auto deadline = scheduler_.in(options_.receive_timeout);
    const bool may_wait = is_blocking() && (flags & MSG_DONTWAIT) == 0;
    while (readable_bytes() == 0) {
        if (!is_open()) return -EBADF;
        if (has_received_end_) return 0;
        if (error_ != 0) return -take_error();
        if (state_ == State::ended) return 0;
        if (state_ == State::fresh || state_ == State::listening) return -ENOTCONN;
        if (!may_wait || !scheduler_.wait(waiters(), deadline, "data on a socket")) return -EAGAIN;
    }
    const auto count = received_.copy(into.data(), into.size(), consumed_);
    if ((flags & MSG_PEEK) != 0) return static_cast<ssize_t>(count);
    consumed_ += count;
    if (consumed_ >= received_.size() / 2) received_.erase(0, std::exchange(consumed_, 0));
    peer_->release_window(count);
    return static_cast<ssize_t>(count);
}

void Socket::release_window(std::size_t bytes) {
    const bool was_full = in_window_ == kWindow;
    in_window_ -= bytes;
    if (was_full) notify(EPOLLOUT);
}

int Socket::shutdown(int how) {
    if (state_ != State::connected) return -ENOTCONN;
    if (how != SHUT_WR) has_received_end_ = true;
    if (how != SHUT_RD) transmit_end();
    notify(events());
    return 0;
}

std::uint32_t Socket::events() const {
    switch (state_) {
        case State::fresh:
            return EPOLLOUT | EPOLLHUP;
        case State::listening:
            return backlog_.empty() ? 0U : EPOLLIN;
        case State::connecting:
            return 0;
        case State::ended:
            return EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLHUP | (error_ != 0 ? EPOLLERR : 0U);
        case State::connected:
            break;
    }
    std::uint32_t ready = 0;
    if (readable_bytes() > 0) ready |= EPOLLIN;
    if (in_window_ < kWindow || has_sent_end_) ready |= EPOLLOUT;
    if (has_received_end_) ready |= EPOLLIN | EPOLLRDHUP;
    if (has_received_end_ && has_sent_end_) ready |= EPOLLHUP;
    return ready;
}

void Socket::on_close() {
    network_.forget(*this);
    // RFC 2525, section 2.17: closing with unread data resets the connection.
    if (state_ == State::connected) {
        drops_held_data_ =
            options_.resets_at_close && network_.route(machine(), *remote_machine_).state == Route::State::blackhole;
        readable_bytes() > 0 || options_.resets_at_close ? transmit_reset() : transmit_end();
    }
    for (Socket* waiting : std::exchange(backlog_, {})) {
        if (waiting->is_connected()) waiting->transmit_reset();
        waiting->on_reset();
        network_.descriptors().close(*waiting);
    }
    end_with(0);
    std::string().swap(received_);
    consumed_ = 0;
}

void Socket::end_with(int error) {
    scheduler_.cancel(connect_timer_);
    state_ = State::ended;
    error_ = error;
    notify(events());
}

void Socket::transmit(Route::Packet packet) {
    if (is_muted_) return;
    last_arrival_ = network_.transmit(network_.route(machine(), *remote_machine_), last_arrival_, std::move(packet));
}

void Socket::transmit_data(std::string_view bytes) {
    scheduler_.trace(bytes);
    in_window_ += bytes.size();
    auto& random = network_.random();
    const auto split = random.one_in(kSplitOneIn) ? random.below(bytes.size()) : 0;
    for (const auto part : {bytes.substr(0, split), bytes.substr(split)}) {
        if (part.empty()) continue;
        transmit([this, peer = peer_, data = std::string(part)] {
            if (!drops_held_data_) peer->on_data(data);
        });
    }
}

void Socket::transmit_end() {
    if (!std::exchange(has_sent_end_, true)) transmit([peer = peer_] { peer->on_end(); });
}

void Socket::transmit_reset() {
    transmit([peer = peer_] { peer->on_reset(); });
}

void Socket::on_data(const std::string& bytes) {
    if (state_ != State::connected) return transmit_reset();
    received_ += bytes;
    notify(EPOLLIN);
}

void Socket::on_end() {
    if (state_ != State::connected) return;
    has_received_end_ = true;
    notify(events());
}

bool Socket::is_unacknowledged() const {
    if (is_muted_ || peer_ == nullptr) return true;
    return network_.route(machine(), *remote_machine_).state != Route::State::open ||
           network_.route(*remote_machine_, machine()).state != Route::State::open;
}

void Socket::on_reset() {
    if (state_ == State::connecting) end_with(ECONNREFUSED);
    if (state_ == State::connected) end_with(has_received_end_ ? EPIPE : ECONNRESET);
}

}  // namespace penumbra::sim::kernel
