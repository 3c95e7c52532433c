#pragma once

#include <cerrno>
#include <cstdint>
#include <memory>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include <sys/types.h>

#include "sim/os/kernel/scheduler.h"

namespace penumbra::sim::kernel {

class Epoll;

/// What a file descriptor refers to. As in Linux, a call reports a failure by returning the negated errno.
class Descriptor {
  public:
    explicit Descriptor(Scheduler& scheduler) : scheduler_(scheduler) {}
    virtual ~Descriptor() = default;
    Descriptor(const Descriptor&) = delete;
    Descriptor& operator=(const Descriptor&) = delete;

    virtual ssize_t read(std::span<char>) { return -EINVAL; }
    virtual ssize_t write(std::string_view) { return -EINVAL; }
    /// The EPOLL* events that hold now.
    virtual std::uint32_t events() const = 0;

    int number() const { return number_; }
    Program& owner() const { return *owner_; }
    bool is_open() const { return is_open_; }
    bool is_blocking() const { return is_blocking_; }
    void set_blocking(bool is_blocking) { is_blocking_ = is_blocking; }
    /// The threads that wait for any change of events().
    WaitQueue& waiters() { return waiters_; }

  protected:
    virtual void on_close() {}
    /// Tells waiting threads and epolls that these events have occurred.
    void notify(std::uint32_t occurred);

    Scheduler& scheduler_;

  private:
    friend class DescriptorTable;
    friend class Epoll;

    int number_ = -1;
    Program* owner_ = nullptr;
    bool is_open_ = true;
    bool is_blocking_ = true;
    WaitQueue waiters_;
    std::vector<Epoll*> epolls_;
};

/// The descriptors of all processes. A number is never used again and an object lives until the simulation ends. So a
/// stale number gives EBADF, and blocked threads, timers and packets may keep plain pointers.
class DescriptorTable {
  public:
    /// Lower numbers are real descriptors.
    static constexpr int kFirst = 4096;

    template <typename Kind, typename... Arguments>
    Kind& open(Program& owner, Arguments&&... arguments) {
        return static_cast<Kind&>(add(owner, std::make_unique<Kind>(std::forward<Arguments>(arguments)...)));
    }
    /// Null if the number is not open.
    Descriptor* find(int number) const;
    void close(Descriptor& descriptor);
    void close_all(const Program& owner);

  private:
    Descriptor& add(Program& owner, std::unique_ptr<Descriptor> descriptor);

    std::vector<std::unique_ptr<Descriptor>> all_;
    std::set<int> open_;
};

}  // namespace penumbra::sim::kernel
