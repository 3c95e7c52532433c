#pragma once

#include <deque>
#include <string>
#include <utility>

#include "sim/os/kernel/network.h"
#include "sim/os/kernel/program.h"

namespace penumbra::sim::kernel {

/// A TCP socket over IPv4. Packets are never lost, so there are no acknowledgements and no retransmissions.
class Socket final : public Descriptor {
  public:
    /// How many bytes may be on their way or unread in one direction.
    static constexpr std::size_t kWindow = 256 << 10;

    struct Options {
        bool reuses_port = false;
        bool resets_at_close = false;  ///< SO_LINGER with a time of 0
        Nanos receive_timeout = kNever;
        Nanos send_timeout = kNever;
    };

    Socket(Scheduler& scheduler, Network& network) : Descriptor(scheduler), network_(network) {}

    int bind(Address address);
    int listen();
    /// Returns the descriptor of the connection.
    int accept();
    int connect(Address address);
    int shutdown(int how);
    /// `flags` are those of recv(2) and send(2).
    ssize_t receive(std::span<char> into, int flags);
    ssize_t send(std::string_view bytes, int flags);
    ssize_t read(std::span<char> into) override { return receive(into, 0); }
    ssize_t write(std::string_view bytes) override { return send(bytes, 0); }
    std::uint32_t events() const override;

    Options& options() { return options_; }
    int take_error() { return std::exchange(error_, 0); }
    std::size_t readable_bytes() const { return received_.size() - consumed_; }
    Machine& machine() const { return *owner().machine; }
    Address local() const { return local_; }
    Address remote() const { return remote_; }
    bool is_listening() const { return state_ == State::listening; }
    bool is_connected() const { return state_ == State::connected; }
    bool connects(const Machine& from, const Machine& to) const {
        return &machine() == &from && remote_machine_ == &to;
    }

    /// Whether a real kernel would get no acknowledgement for what this end sends.
    bool is_unacknowledged() const;

    /// Ends the connection at this end. Sends nothing.
    void on_reset();
    /// Its packets are lost from now on.
    void mute() { is_muted_ = true; }

  private:
    enum class State { fresh, listening, connecting, connected, ended };

    void on_close() override;
    bool is_port_taken(Address address) const;
    void end_with(int error);
    void transmit(Route::Packet packet);
    void transmit_data(std::string_view bytes);
    void transmit_end();
    void transmit_reset();
    void release_window(std::size_t bytes);

    void on_request_arrived();
    void on_accepted(Socket& server);
    void on_data(const std::string& bytes);
    void on_end();

    Network& network_;
    Options options_;
    State state_ = State::fresh;
    int error_ = 0;
    Address local_;
    Address remote_;
    Machine* remote_machine_ = nullptr;
    Socket* peer_ = nullptr;
    std::deque<Socket*> backlog_;
    std::optional<TimerKey> connect_timer_;

    Time last_arrival_{};        // of the packets sent, which keeps their order
    std::size_t in_window_ = 0;  // bytes sent that the peer has not read
    bool has_sent_end_ = false;
    bool is_muted_ = false;
    bool drops_held_data_ = false;  // it was reset at its close, while the link held its packets

    std::string received_;
    std::size_t consumed_ = 0;  // of `received_`
    bool has_received_end_ = false;
};

}  // namespace penumbra::sim::kernel
